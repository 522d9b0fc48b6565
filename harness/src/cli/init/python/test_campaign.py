from pathlib import Path

import hearsay


def test_acknowledged_writes_survive_crashes() -> None:
    hearsay.run(Path(__file__).with_name("campaign.yaml"))
