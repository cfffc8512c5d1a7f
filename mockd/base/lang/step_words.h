/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LANG_STEP_WORDS_H
#define MOCKD_BASE_LANG_STEP_WORDS_H

#include "mockd/base/lang/words.h"

/* Splits a mockd step into words. A pattern after `reply`, or a string or regex after `expect`, becomes a
 * single word with its quotes and whitespace preserved for pattern_parse. */
bool step_words_parse(struct words *words, struct cursor *cursor);

#endif
