/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_SCRIPTED_ENV_H
#define TESTS_SUPPORT_SCRIPTED_ENV_H

/* An environment for libdisq with scripted servers: the test says what each of them replies, and when. The
 * clock only moves while the client waits, or when the test moves it.
 *
 *     struct scripted *world = scripted_new();
 *     struct scripted_server *a = scripted_listen(world, "a:1", 'a');
 *     scripted_reply(a, "+PONG\r\n");
 *     disq_ping(client);
 *     assert_string_equal(scripted_requests(a), "HELLO|PING|");
 *
 * The program ends with a message if the client sends a malformed request or waits without a deadline for a
 * reply that never comes. */

#include "client/disq.h"

#define SCRIPTED_START_US INT64_C(1000000000) /* the time at the start */

struct scripted;
struct scripted_server;

struct scripted *scripted_new(void);
void scripted_free(struct scripted *world);

/* Valid until scripted_free. */
const struct disq_env *scripted_env(struct scripted *world);

/* Sets the result of env->random, which is 0 at first. */
void scripted_set_random(struct scripted *world, uint64_t bits);

/* Makes env->wait and env->recv_until fail with rc. 0: they work again. */
void scripted_fail_wait(struct scripted *world, int rc);

/* Moves the clock while the client does nothing. */
void scripted_advance(struct scripted *world, int64_t duration_us);
int64_t scripted_now_us(const struct scripted *world);

/* Lets a host name resolve to these addresses, separated by commas. Any other name resolves to itself. */
void scripted_name(struct scripted *world, const char *name, const char *addresses);

/* Limits the bytes of each send and recv. 0: no limit. */
void scripted_set_chunk(struct scripted *world, size_t size);

/* Limits what can be sent until the client waits for DISQ_WRITABLE. 0: no limit. */
void scripted_set_room(struct scripted *world, size_t size);

/* The number of open connections. */
int scripted_open_count(const struct scripted *world);

/* All attempts to connect with their time in seconds from the start: "0.000 a:1|0.100 b:1|". */
const char *scripted_dials(const struct scripted *world);

/* How often env->send was called. */
int scripted_send_count(const struct scripted *world);

/* ---- Servers ---- */

/* Creates a server at this address. Its ID is the character `id`, 40 times. It replies to HELLO with a list
 * that contains only itself, and each other request with the next scripted reply. Without one it is silent.
 */
struct scripted_server *scripted_listen(struct scripted *world, const char *address, char id);

/* Refuses connections and resets the open ones, until scripted_accept. is_late: env->connect succeeds, and
 * the refusal shows in the first send or recv. */
void scripted_refuse(struct scripted_server *server, bool is_late);
void scripted_accept(struct scripted_server *server);

/* Accepts connections but never replies. */
void scripted_freeze(struct scripted_server *server);

/* Set the reply to HELLO: these bytes ("": no reply), or a list of nodes such as "a 10.0.0.1 7711 1,b - 7712
 * 1". Each has the character of its ID, an IP ("-": empty), a port and a priority. The first one is the
 * server itself. */
void scripted_hello(struct scripted_server *server, const char *bytes);
void scripted_table(struct scripted_server *server, const char *rows);

/* Add a reply to the script. */
void scripted_reply(struct scripted_server *server, const char *bytes);
void scripted_reply_after(struct scripted_server *server, int64_t delay_us, const char *bytes);
void scripted_reply_bytes(struct scripted_server *server, const char *bytes, size_t size);
void scripted_dribble(struct scripted_server *server, int64_t every_us, const char *bytes); /* byte by byte */
void scripted_cut(struct scripted_server *server, const char *bytes); /* and closes the connection */
void scripted_reset(struct scripted_server *server);                  /* resets the connection */
void scripted_vanish(struct scripted_server *server);                 /* from now on it cannot be reached */
void scripted_silence(struct scripted_server *server);

/* After its next reply the server repeats these bytes without end. Each recv then takes a millisecond. NULL:
 * stops. */
void scripted_flood(struct scripted_server *server, const char *bytes);

/* Adds the reply to a GETJOB: one job that node `origin` created, with this number in its ID. */
void scripted_job(struct scripted_server *server, char origin, int number);

/* The ID of this job. Valid for the next 15 calls. */
const char *scripted_job_id(struct scripted *world, char origin, int number);

/* Resets its connections after it has received `size` more bytes. */
void scripted_break_after(struct scripted_server *server, size_t size);

/* Closes its open connections. */
void scripted_close_all(struct scripted_server *server);

/* All requests so far: "HELLO|ADDJOB q x 5000|". */
const char *scripted_requests(const struct scripted_server *server);

/* Clears scripted_requests. */
void scripted_forget(struct scripted_server *server);

#endif
