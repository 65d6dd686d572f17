#!/usr/bin/env python3
"""Checks deploy/alerts.yaml with promtool, and against the metrics of an agent and the manual.

cargo build
tools/deploy/test_alerts.py

RUMORMILL_COMMAND names another program.
"""

import os
import re
import subprocess
import unittest
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.request import ProxyHandler, build_opener

ROOT = Path(__file__).parents[2]
COMMAND = os.environ.get("RUMORMILL_COMMAND", ROOT / "target/debug/rumormill")
RULES = ROOT / "deploy/alerts.yaml"
TESTS = ROOT / "tools/deploy/alerts.test.yaml"


def metrics_in(expression: str) -> set[str]:
    """The names in a PromQL expression, without its labels, durations, functions and operators."""
    others = r"\{.*?\}|\[.*?\]|\w+ (without|by) \(.*?\)|\w+\(|\b(and|or|unless)\b"
    return set(re.findall(r"\b[a-zA-Z_]\w*", re.sub(others, " ", expression)))


def metrics_of_rules() -> set[str]:
    expressions = re.findall(r"^ *expr: (.*)", RULES.read_text(), re.MULTILINE)
    assert all(map(metrics_in, expressions)), "write each expression on the line of its `expr`"
    return {name for expression in expressions for name in metrics_in(expression)}


class Alerts(unittest.TestCase):
    def scrape(self) -> str:
        """The metrics of a new agent."""
        variables = {"RUMORMILL_SOCKETS": self.enterContext(TemporaryDirectory()) + "/sockets"}
        line = [COMMAND, "run", "--bind=127.0.0.1:0", "--http=127.0.0.1:0"]
        agent = subprocess.Popen(
            line, env=variables, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True
        )
        self.enterContext(agent)
        self.addCleanup(agent.kill)
        assert agent.stderr
        url = next(it.split()[-1] for it in agent.stderr if it.startswith("serving "))
        with build_opener(ProxyHandler({})).open(f"{url}/metrics", timeout=60) as response:
            return str(response.read().decode())

    def test_promtool_accepts_the_rules_and_their_tests_pass(self) -> None:
        subprocess.run(["promtool", "check", "rules", "--lint-fatal", RULES], check=True)
        subprocess.run(["promtool", "test", "rules", TESTS], check=True)

    def test_each_rule_has_a_test_in_which_it_fires(self) -> None:
        firing = re.findall(r"alertname: (\w+)\n *exp_alerts:\n", TESTS.read_text())
        self.assertCountEqual(re.findall(r"alert: (\w+)", RULES.read_text()), set(firing))

    def test_the_agent_exports_each_metric_of_the_rules(self) -> None:
        exported = set(re.findall(r"^# TYPE (\w+)", self.scrape(), re.MULTILINE))
        self.assertEqual(metrics_of_rules() - exported, set())

    def test_each_alert_of_the_manual_has_a_rule(self) -> None:
        manual = (ROOT / "docs/reference/metrics.md").read_text()
        table = manual.split("## Metrics to alert on")[1].split("\n## ")[0]
        listed = set(re.findall(r"^\| `(\w+)", table, re.MULTILINE))
        self.assertEqual(len(listed), RULES.read_text().count("- alert:"))
        self.assertEqual(listed - metrics_of_rules(), set())

    def test_a_misspelt_metric_is_found_in_an_expression(self) -> None:
        expression = 'max without (a) (increase(rumormil_x{b!="c"}[5m])) > 0.9 and time() - y > 1'
        self.assertEqual(metrics_in(expression), {"rumormil_x", "y"})


if __name__ == "__main__":
    unittest.main()
