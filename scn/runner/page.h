/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_PAGE_H
#define SCN_RUNNER_PAGE_H

#include <stddef.h>

/* Self-contained HTML documents, embedded at build time by page.cmake. */

/* The event log viewer. See page.js for how to append runs to this document. */
extern const unsigned char page_html[];
extern const size_t page_size;

/* The `scn sweep` report template. See sweep.js for how to append results to this document. */
extern const unsigned char sweep_page_html[];
extern const size_t sweep_page_size;

#endif
