/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_COMMAND_MODEL_H
#define MOCKD_MODEL_COMMAND_MODEL_H

#include "mockd/model/node/engine.h"

/* mockd's own imitation of Disque, which consists of the behavior in node/ and command/. */
extern const struct engine model_engine;

#endif
