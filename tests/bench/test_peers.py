# SPDX-License-Identifier: MIT
"""Tests peers.py. usage: test_peers.py COMMAND..."""

import json
import subprocess
import sys
import unittest

PEERS = None


class Peers(unittest.TestCase):
    def test_counts_match_documentation(self):
        result = subprocess.run([*PEERS, "--repeat", "0", "--json"], text=True, stdout=subprocess.PIPE, cwd="/", check=True)
        results = {name: (row["allocations"], row["system_calls"]) for name, row in json.loads(result.stdout)["baselines"].items()}
        self.assertEqual(results, {"redisCommand": (35, 4), "redisCommandArgv": (19, 4), "disq": (0, 4), "disq_counting": (0, 4),
                                   "worker": (0, 2), "worker_counting": (0, 2), "worker_16": (0, 2 / 16)})


if __name__ == "__main__":
    PEERS = sys.argv[1:]
    unittest.main(argv=sys.argv[:1])
