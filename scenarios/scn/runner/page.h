/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_PAGE_H
#define SCN_RUNNER_PAGE_H

#include <stddef.h>

/* HTML documents that need no other file. Made by page.cmake. */

/* The page that draws event logs. page.js says how runs are added to it. */
extern const unsigned char page_html[];
extern const size_t page_size;

/* The page of `scn sweep`. sweep.js says how its results are added to it. */
extern const unsigned char sweep_page_html[];
extern const size_t sweep_page_size;

#endif
