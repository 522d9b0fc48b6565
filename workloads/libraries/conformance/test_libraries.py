"""The conformance suite of the three libraries. `.ci/libraries` runs it, with the program in $HEARSAY_BIN."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

HERE = Path(__file__).parent
LIBRARIES = HERE.parent
TEST_COMMANDS = {"python": [sys.executable, "-m", "pytest"], "go": ["go", "test"], "java": ["mvn", "--batch-mode", "test"]}


@pytest.fixture(scope="module", params=TEST_COMMANDS)
def command(request, tmp_path_factory):
    """Returns the command of a language's test client."""
    built = tmp_path_factory.mktemp("built")
    if request.param == "python":
        return ["env", f"PYTHONPATH={LIBRARIES / 'python'}", sys.executable, HERE / "client.py"]
    if request.param == "go":
        subprocess.run(["go", "-C", LIBRARIES / "go", "build", "-buildvcs=false", "-o", built, "./internal/conformance"], check=True)
        return [built / "conformance"]
    goals = ["compile", "dependency:copy-dependencies", f"-DoutputDirectory={built}"]
    subprocess.run(["mvn", "--batch-mode", "--quiet", "-f", LIBRARIES / "java", *goals], check=True)
    return ["java", "-cp", f"{LIBRARIES}/java/target/classes:{built}/*", HERE / "Client.java"]


@pytest.fixture
def client(command):
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8", bufsize=1) as process:
        yield process
        process.kill()


def send(client, **fields):
    request = {"id": 7, "client": 2, "data": "register", "op": "write", "value": None, "node": "n1", "address": "10.0.0.1"}
    print(json.dumps(request | fields, ensure_ascii=False), file=client.stdin)


def ask(client, **fields):
    send(client, **fields)
    return json.loads(client.stdout.readline())


def test_values_and_fields_arrive_unchanged(client):
    for value in [None, 0, -5, 2**63 - 1, 'é"\n<😀', "x" * 1_000_000, [4, 5], [["r", "k1", None]], {"k1": 0}]:
        response = ask(client, key="k", value=value, future_field=True)
        assert json.dumps(response, sort_keys=True) == json.dumps({"id": 7, "ok": value})
    assert ask(client, key="versioned", value=5) == {"id": 7, "ok": 5, "version": 17}
    fields = {"level": "a", "read_level": "b", "write_level": "c", "zone": "d", "isolation": "e"}
    fields |= {"lease_ms": 1, "page_rows": 2, "statement": "f", "key_number": 3}
    assert ask(client, key="fields", **fields)["ok"] == list(fields.values())


def test_each_outcome_has_its_response(client):
    for key, field, reason in [
        ("failed", "fail", "why"),
        ("not-sent", "fail", "not-sent: why"),
        ("precondition", "fail", "precondition-failed"),
        ("unsupported", "fail", "unsupported"),
        ("indeterminate", "unknown", "why"),
        ("corrupt", "corrupt", "why"),
    ]:
        response = ask(client, key=key)
        assert set(response) == {"id", field} and response[field].startswith(reason), response


def test_any_other_error_fails_only_a_read(client):
    for key in ["error", "bug"]:
        for op, field in [("read", "fail"), ("scan", "fail"), ("write", "unknown"), ("dequeue", "unknown"), ("txn", "unknown")]:
            response = ask(client, key=key, op=op)
            assert set(response) == {"id", field} and "why" in response[field], response


def test_a_blocked_request_delays_no_other(client):
    send(client, id=1, key="wait")
    assert ask(client, id=2, key="k")["id"] == 2
    send(client, id=3, key="release")
    assert {json.loads(client.stdout.readline())["id"] for _ in range(2)} == {1, 3}


def test_the_end_of_the_input_ends_a_blocked_client(client):
    send(client, key="wait")
    client.stdin.close()
    assert client.wait(timeout=120) == 0


@pytest.mark.parametrize("language", TEST_COMMANDS)
def test_a_new_project_passes_until_its_server_is_broken(language, tmp_path):
    subprocess.run([os.environ["HEARSAY_BIN"], "init", "--language", language, tmp_path], check=True)

    def run(*arguments):
        return subprocess.run([*TEST_COMMANDS[language], *arguments], cwd=tmp_path, capture_output=True, text=True, check=False)

    # With a package as its argument, `go test` caches a pass.
    arguments = ["."] if language == "go" else []
    passed = run(*arguments)
    assert passed.returncode == 0, passed.stdout + passed.stderr
    server = tmp_path / "server.py"
    server.write_text(server.read_text().replace("os.fsync(self.log)", "pass"))
    failed = run(*arguments)
    assert failed.returncode != 0 and "linearizable: violated" in failed.stdout, failed.stdout + failed.stderr
