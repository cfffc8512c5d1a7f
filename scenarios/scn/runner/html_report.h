/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_HTML_REPORT_H
#define SCN_RUNNER_HTML_REPORT_H

/* The report for browsers: the page of mockd/html, followed by a JSON object for each run, with all
 * that the clusters did. mockd/html/page.js lists its members. */

#include "mockd/server/output_file.h"
#include "scenarios/scn/runner/report.h"

/* Returns why html_report_open cannot write a report there, or NULL. Changes nothing. */
const char *html_report_check(const char *path);

/* Creates the file, and writes a page to it. Returns NULL, or why that fails. */
const char *html_report_open(struct output *out, const char *path, const unsigned char *page, size_t size);

/* Write a string of JSON, and a member that is not the first of its object; nothing if the value is empty. */
void html_report_string(FILE *out, struct bytes text);
void html_report_member(FILE *out, const char *name, struct bytes value);

/* Write the report of `scn run` after its page: each result, with the events that its cluster still has; then
 * the end. The table is that of scn survive, whose cases the results are, as JSON; or NULL. */
void html_report_add(FILE *out, const struct result *result);
void html_report_end(FILE *out, const char *table);

#endif
