/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_SCRIPTED_RUNS_H
#define TESTS_SUPPORT_SCRIPTED_RUNS_H

/* `scn sweep` without other processes: here are all functions of server.h and command.h, so that their files
 * are not linked. The test that is swept does what a table says. Time passes only while scn polls. */

#include "mockd/base/bytes.h"

/* What the test does in some of its runs. Times are those of the run. */
struct behavior {
    const char *fault; /* what the name of the fault begins with; "": there is none; NULL: all runs */
    int from, to;      /* only in these of the runs with the same fault, from 1 on; 0: in all */
    int64_t takes_ms;  /* 0: 50; -1: it never ends */
    int status;        /* see waitpid */
    int error;         /* errno if it cannot be started */
    const char *sends; /* at once: "1:SET 2:GET/1" is SET on connection 1, then GET on 2, sent by a worker */
    const char *jobs;  /* a letter for each job, its queue. Nobody takes those in capital letters */
    const char *why;   /* the lines of the reply to `why` */
    const char *prints;
    const char *asks;                    /* a request that it sends again every 100 ms */
    int64_t chats_from_ms, chats_for_ms; /* it prints something every 100 ms, for so long */
    int64_t floods_after_ms;             /* it has sent more requests than mockd keeps; 0: never */
    bool is_held_up;                     /* it gets little time from the processor */
    bool is_computing;                   /* it uses all the time */
    bool is_missed;                      /* the fault strikes nothing */
};

struct sweep_fixture {
    const struct behavior *acts; /* the first that fits is taken. One of them always does */
    const char *unsupported; /* a fault that the real server cannot have, and in the next line why; or NULL */
    int64_t stop_ms;         /* when a signal comes; 0: never */
    int signal;              /* which; 0: SIGTERM */
    bool is_ignored;         /* as by nohup */
    bool is_terminal;        /* scn prints to one */

    /* What has happened. */
    int64_t now_us;
    struct buffer begun;  /* the faults of all runs, with commas between them; "-": none */
    struct buffer ended;  /* a line for each run: "closed at GETJOB 1: 120 to 170", in ms */
    struct buffer asked;  /* a line for each question that changes something: "300: advance 120000ms" */
    int64_t advanced_ms;  /* the sum of the others that advance time, in the latest run */
    struct buffer output; /* what scn has printed to standard output */
    struct buffer errors; /* the same to standard error */
    bool was_stopped;     /* the signal has come through in the end */
};

/* Runs `scn sweep` with these arguments and the command `./test`. Returns the exit status. Blanks are between
 * the arguments; in one of them `~` stands for a blank. */
int sweep_in(struct sweep_fixture *world, const char *arguments);
void sweep_fixture_fini(struct sweep_fixture *world);

#endif
