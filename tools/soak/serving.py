"""The cluster of the soak, whose nodes use all services."""

import signal

from group import Group
from service import has_disk

MOST_MEMORY = 64 << 10
"""The bound of docs/operating.md on the peak of a process, in kB, without its map."""


class Serving(Group):
    """Each node has the handlers of the file `node.toml`, and some have a data directory."""

    def command_line(self, number: int) -> list[str]:
        """The common flags, and those of the data directory."""
        disk = [f"--data-dir={self.folder / f'data-{number}'}", "--tag=disk=yes"]
        line = [*super().command_line(number), f"--config={self.folder / 'node.toml'}"]
        return line + disk if has_disk(number) else line

    def restart_all(self) -> None:
        """Kills all nodes before it starts any again."""
        for number in range(len(self.runs)):
            self.stop(number, signal.SIGKILL)
        for number in range(len(self.runs)):
            self.go_on(number)
        self.await_ready()

    def check_peak(self) -> float:
        """Returns the highest peak memory of any process so far, in MB."""
        peaks = {run: run.peak for run in [*self.former, *self.runs]}
        peaks |= {run: run.memory("VmHWM") for run in self.live()}
        bound = MOST_MEMORY + self.map_size()
        self.problems += [
            f"{run.peer} has taken {peak} kB, more than {bound}"
            for run, peak in peaks.items()
            if peak > bound
        ]
        return max(peaks.values()) / 1000
