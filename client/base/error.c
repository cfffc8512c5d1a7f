/* SPDX-License-Identifier: MIT */
/* The table of errors: their names, texts and Disque's codes. */
#include "client/base/error.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct disq_error_row {
    const char *name;
    const char *reply_code; /* the first word of Disque's error reply; NULL for the library's own errors */
    const char *text;
    bool is_retriable;
};

#define ROW(code) [-(code)]

/* clang-format off */
static const struct disq_error_row rows[] = {
    ROW(DISQ_OK)             = {"ok", NULL, "no error", false},
    ROW(DISQ_AGAIN)          = {"again", NULL, "the call has not finished yet", true},
    ROW(DISQ_RESET)          = {"reset", NULL, "the connection is broken", false},
    ROW(DISQ_REFUSED)        = {"refused", NULL, "the address refused the connection or cannot be reached", true},
    ROW(DISQ_INVALID)        = {"invalid", NULL, "invalid argument", false},
    ROW(DISQ_UNKNOWN)        = {"unknown", NULL, "unknown name", false},
    ROW(DISQ_NO_MEMORY)      = {"no-memory", NULL, "out of memory", true},
    ROW(DISQ_CANNOT_CONNECT) = {"cannot-connect", NULL, "cannot connect to any node", true},
    ROW(DISQ_TIMEOUT)        = {"timeout", NULL, "no reply before the deadline", false},
    ROW(DISQ_CLOSED)         = {"closed", NULL, "the connection was lost before the reply", false},
    ROW(DISQ_PROTOCOL)       = {"protocol", NULL, "malformed reply", false},
    ROW(DISQ_MAYBE_SENT)     = {"maybe-sent", NULL, "no reply: the job may or may not have been added", false},
    ROW(DISQ_CANCELLED)      = {"cancelled", NULL, "the call was cancelled", false},
    ROW(DISQ_ERR)            = {"err", "ERR", "the node replied with an error", false},
    ROW(DISQ_NOREPL)         = {"norepl", "NOREPL", "not enough nodes received a copy of the job", false},
    ROW(DISQ_PAUSED)         = {"paused", "PAUSED", "the queue is paused", true},
    ROW(DISQ_MAXLEN)         = {"maxlen", "MAXLEN", "the queue already has MAXLEN jobs", true},
    ROW(DISQ_LEAVING)        = {"leaving", "LEAVING", "the node is leaving the cluster, and no other node was found", true},
    ROW(DISQ_NOJOB)          = {"nojob", "NOJOB", "the node does not know the job", false},
    ROW(DISQ_BADID)          = {"badid", "BADID", "invalid job ID", false},
    ROW(DISQ_OOM)            = {"oom", "OOM", "the node is out of memory", true},
    ROW(DISQ_NOAUTH)         = {"noauth", "NOAUTH", "the nodes need a password, or refuse this one", false},
    ROW(DISQ_TOOLATE)        = {"toolate", "TOOLATE", "half of the job's time to live is over", false},
    ROW(DISQ_LOADING)        = {"loading", "LOADING", "the node is still loading its append-only file", true},
    ROW(DISQ_MISCONF)        = {"misconf", "MISCONF", "the node cannot write its append-only file", false},
    ROW(DISQ_NODE_FAILED)    = {"node-failed", NULL, "the other nodes cannot reach the node", false},
    ROW(DISQ_BACKLOG_FULL)   = {"backlog-full", NULL, "too many calls are pending", true},
};
/* clang-format on */

#define ROW_COUNT ((int)(sizeof(rows) / sizeof(rows[0])))

static_assert(ROW_COUNT == -DISQ_ERROR_END, "every error has a row");

static const struct disq_error_row *row_of(int error)
{
    static const struct disq_error_row unknown = {"unknown", NULL, "unknown error", false};

    return error <= 0 && error > DISQ_ERROR_END ? &rows[-error] : &unknown;
}

const char *disq_strerror(int error)
{
    return row_of(error)->text;
}

const char *disq_error_name(int error)
{
    return row_of(error)->name;
}

bool disq_error_is_retriable(int error)
{
    return row_of(error)->is_retriable;
}

bool disq_error_is_reply(int error)
{
    return row_of(error)->reply_code != NULL;
}

int disq_explain(char *text, int error, const char *format, ...)
{
    va_list values;

    va_start(values, format);
    if (text != NULL)
        vsnprintf(text, DISQ_ERROR_TEXT_SIZE, format, values);
    va_end(values);
    return error;
}

int disq_error_of_reply(const char *line, size_t size)
{
    const char *blank = memchr(line, ' ', size);
    size_t word = blank != NULL ? (size_t)(blank - line) : size;

    for (int i = 0; i < ROW_COUNT; i++) {
        const char *code = rows[i].reply_code;

        if (code != NULL && strlen(code) == word && memcmp(code, line, word) == 0)
            return -i;
    }
    return DISQ_ERR;
}
