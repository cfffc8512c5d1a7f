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

#endif
