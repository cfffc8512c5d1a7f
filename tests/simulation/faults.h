/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SIMULATION_FAULTS_H
#define TESTS_SIMULATION_FAULTS_H

#include "tests/simulation/simulation.h"

/* Chooses sim->fault_mode, schedules a series of temporary faults and sets sim->faults_end_at_us.
 *
 * Only one node ever crashes, and only if there are others. Disque therefore keeps every job that has two
 * replicas, so a lost job is always the client's fault. */
void faults_schedule(struct simulation *sim);

/* Makes a random node or proxy fail, or recover if it has already failed. The change takes effect by
 * sim->faults_end_at_us, and lasts until another call picks the same host. */
void faults_change_host(struct simulation *sim);

/* Gives one node or all of them a new ID, as a restart without nodes.conf does, and may join them again.
 * Nodes that are not up are skipped. */
void faults_change_node_ids(struct simulation *sim);

/* Runs a step at once. */
[[gnu::format(printf, 2, 3)]]
void faults_run_step(struct simulation *sim, const char *format, ...);

/* Has an administrator send a command, whose words are separated by spaces. Fails the run after an error. */
[[gnu::format(printf, 3, 4)]]
void faults_run_command(struct simulation *sim, int node, const char *format, ...);

void faults_join_nodes(struct simulation *sim, int node, int peer);

#endif
