"""examples/service.py beside three agents."""

import signal
import sys
import unittest
from pathlib import Path

from hosts import PATIENCE, until
from loopback import Agent, Program, cluster

EXAMPLE = Path(__file__).parents[2] / "examples/service.py"


def reply(agent: Agent) -> str | None:
    """The reply of the service beside a lone agent."""
    text: str | None = agent.ask("POST", "/query/address").json()["replies"][0].get("text")
    return text


class Example(unittest.TestCase):
    def test_a_service_takes_part_until_it_is_killed(self) -> None:
        a, b, c = cluster(self, 3)

        def all_list(*values: str) -> bool:
            lists = (agent.ask("GET", "/kv").json()["items"] for agent in (a, b, c))
            return all(tuple(item["text"] for item in items) == values for items in lists)

        def answers() -> list[str]:
            replies = c.ask("POST", "/query/address").json()["replies"]
            return sorted(reply.get("text", reply["answer"]) for reply in replies)

        survivor = Program(self, sys.executable, EXAMPLE, a.url, "web-1", "a:80")
        survivor.says("services/web/web-1: a:80")
        victim = Program(self, sys.executable, EXAMPLE, b.url, "web-2", "b:80")
        victim.says("announced to 3 of 3 members")
        c.says("web-2 is up")
        survivor.says("services/web/web-2: b:80")
        until(lambda: all_list("a:80", "b:80"), "both are registered")
        until(lambda: answers() == ["a:80", "b:80", "no_handler"], "both answer")

        victim.process.kill()
        until(lambda: all_list("a:80"), "only its key has vanished")
        survivor.says("services/web/web-2: gone")
        self.assertEqual(answers(), ["a:80", "no_handler", "no_handler"])
        self.assertEqual(len(c.ask("GET", "/members?state=alive").json()), 3)

    def test_a_service_keeps_its_peers_while_its_agent_is_cut_off(self) -> None:
        a, b = cluster(self, 2)
        service = Program(self, sys.executable, EXAMPLE, a.url, "web-1", "a:80")
        b.ask("PUT", "/kv/services/web/web-2?ephemeral", data="b:80")
        service.says("services/web/web-2: b:80")

        b.process.send_signal(signal.SIGSTOP)
        service.says("keeping 2 peers: the other members have failed")
        self.assertEqual(a.ask("GET", "/kv/services/web/web-2").status_code, 404)
        b.process.send_signal(signal.SIGCONT)
        b.ask("PUT", "/kv/services/web/web-3", data="c:80")
        service.says("services/web/web-3: c:80")
        self.assertNotIn("gone", service.log.read_text())

    def test_a_service_registers_again_when_its_agent_restarts(self) -> None:
        (agent,) = cluster(self, 1)
        service = Program(self, sys.executable, EXAMPLE, agent.url, "web-1", "a:80")

        def is_serving() -> bool:
            return agent.ask("GET", "/kv/services/web/web-1").ok and reply(agent) == "a:80"

        for how in (signal.SIGTERM, signal.SIGKILL):
            agent.ask("PUT", f"/kv/services/web/{how.name}", data="b:80")
            service.says(f"{how.name}: b:80")
            agent.process.send_signal(how)
            agent.process.wait()
            agent = Agent(self, "--expected-size=1", http=agent.url.removeprefix("http://"))
            until(is_serving, "the service is back")
            # The new agent's map is empty, so only its snapshot shows that the key is gone.
            service.says(f"{how.name}: gone")

    def test_a_new_version_takes_over_and_the_old_one_exits(self) -> None:
        (agent,) = cluster(self, 1)
        old = Program(self, sys.executable, EXAMPLE, agent.url, "web-1", "a:80")
        until(lambda: reply(agent) == "a:80", "the old version answers")
        Program(self, sys.executable, EXAMPLE, agent.url, "web-1", "a:81")
        self.assertEqual(old.process.wait(PATIENCE), 0)
        self.assertEqual(reply(agent), "a:81")

    def test_an_old_version_that_reconnects_does_not_evict_the_new_one(self) -> None:
        (agent,) = cluster(self, 1)
        old = Program(self, sys.executable, EXAMPLE, agent.url, "web-1", "a:80")
        until(lambda: reply(agent) == "a:80", "the old version answers")
        old.process.send_signal(signal.SIGSTOP)
        agent.process.kill()
        agent.process.wait()
        agent = Agent(self, "--expected-size=1", http=agent.url.removeprefix("http://"))
        new = Program(self, sys.executable, EXAMPLE, agent.url, "web-2", "a:81")
        until(lambda: reply(agent) == "a:81", "the new version answers")

        old.process.send_signal(signal.SIGCONT)
        old.says("/respond/address: 409")
        self.assertEqual(reply(agent), "a:81")
        new.process.kill()
        until(lambda: reply(agent) == "a:80", "the old version answers again")

    def test_a_service_with_a_wrong_token_exits(self) -> None:
        (agent,) = cluster(self, 1)
        python = ("env", "RUMORMILL_HTTP_TOKEN=wrong", sys.executable)
        service = Program(self, *python, EXAMPLE, agent.url, "web-1", "a:80")
        self.assertEqual(service.process.wait(PATIENCE), 1)
        service.says("401")
