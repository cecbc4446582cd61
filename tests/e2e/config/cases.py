"""Generates the settings that test_settings.py compares, from the flag table."""
import os
import random

from e2e.config.servers import CONFIG, Case

SEED, ROUNDS = int(os.environ.get("TRUSS_SEED", 1)), int(os.environ.get("TRUSS_ROUNDS", 1000))
INTS = ["0", "-1", str(2**63 - 1)]
UINTS = ["0", "-1", str(2**32), str(2**64 - 1)]
DURATIONS = ["0", "0s", "-1", "-1s", "1ns", "2562047h47m16.854775807s"]
NUMBERS = {"Int": INTS, "Uint": UINTS, "Uint32": UINTS, "Duration": DURATIONS}


def numbers(table, _):
    """Sets each numeric flag to 0, -1 and its largest value."""
    for flag in table:
        for value in NUMBERS.get(flag.type, []):
            yield Case(f"{flag.name}={value}", [f"--{flag.name}={value}"])


def twins(table, _):
    """Sets each flag together with its experimental alias."""
    by_name = {f.name: f for f in table}
    for flag in table:
        stable = by_name.get(flag.name.removeprefix("experimental-"))
        if stable and stable is not flag:
            yield Case(f"twins/{stable.name}", [f"--{f.name}={f.default or 'true'}" for f in (flag, stable)])


# People, templates and converters write values in these ways.
WRITTEN = {
    "strict-reconfig-check": ["yes", "no", "on", "Off", "y", "TRUE", "~", "", "1"],
    "max-wals": ["7", "0x10", "010", "1_000", "1e3", "7.0", "-1", "many", "~", "[7]"],
    "quota-backend-bytes": ["7000000", "+7000000", "8.589934592e+09", "-1", "~"],
    "grpc-keepalive-interval": ["1000000000", "1e+9", "10m", "~"],
}
SAVED = {
    "as it is": lambda text: text,
    "with a byte-order mark": lambda text: "\ufeff" + text,
    "with Windows' line ends": lambda text: text.replace("\n", "\r\n"),
    "with an old Mac's line ends": lambda text: text.replace("\n", "\r"),
    "with a no-break space": lambda text: text.replace("data-dir: ", "data-dir:\u00a0"),
    "without advertised client URLs": lambda text: text.replace("advertise-client-urls: {client}\n", ""),
    "with a key twice": lambda text: text + "max-wals: 3\nmax-wals: 4\n",
    "with an unknown key": lambda text: text + "no-such-key: 1\n",
    "with keys in capitals": lambda text: text.replace("name:", "Name:"),
    "as JSON": lambda text: "{" + ", ".join(
        '"{}": "{}"'.format(*line.split(": ", 1)) for line in text.splitlines() if "compat" not in line) + "}",
    "with unused TLS settings": lambda text: text + "cipher-suites: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256]\n",
    "with a merged map": lambda text: "x: &x\n  max-wals: 3\n<<: *x\n" + text,
    "not a map": lambda text: "- name\n",
    "empty": lambda text: "",
}


def files(_, release):
    """Saves a config file in several ways, and spells one key of each type in several ways."""
    whole = CONFIG + f"compat: {release}\n"
    for name, change in SAVED.items():
        yield Case("file " + name, config=change(whole))
    for key, values in WRITTEN.items():
        for value in values:
            yield Case(f"file/{key}: {value}", config=whole + f"{key}: {value}\n")


VALUES = {
    "Bool": ["true", "false", "1", "F", "yes"],
    "Int": ["0", "1", "100", "-5", "x"],
    "Uint": ["1", "10", "0x20", "5000", "1.5"],
    "Uint32": ["1", "100"],
    "Duration": ["1s", "150ms", "1h30m", "5", "-3s"],
}
TEXTS = {
    "auto-compaction-mode": ["periodic", "revision", "", "other"],
    "auto-compaction-retention": ["0", "1", "10m", "-1", "often"],
    "backend-bbolt-freelist-type": ["map", "array", "other"],
    "experimental-backend-bbolt-freelist-type": ["map", "array"],
    "metrics": ["basic", "extensive", "other"],
    "logger": ["zap", "capnslog", "other"],
    "log-level": ["debug", "info", "warn", "error"],
    "log-format": ["json", "console", "other"],
    "log-outputs": ["default", "stderr", "stdout", "{dir}/log", "{dir}", "stdout,{dir}/log"],
    "log-rotation-config-json": ["{}", '{"maxsize": 1}', '{"maxsize": "a"}', "{"],
    "feature-gates": ["InitialCorruptCheck=true", "LeaseCheckpoint=true,LeaseCheckpointPersist=true", "Other=true",
                      "LeaseCheckpoint", "StopGRPCServiceOnDefrag=false"],
    "v2-deprecation": ["not-yet", "write-only", "write-only-drop-data", "gone", "other"],
    "initial-cluster-state": ["new", "other"],
    "initial-cluster-token": ["other", ""],
    "strict-reconfig-check": ["true", "false"],
    "cors": ["*", "http://a.example:1", "x"],
    "host-whitelist": ["*", "localhost,127.0.0.1"],
    "discovery-fallback": ["exit", "proxy", "other"],
    "proxy": ["off", "other"],
    "wal-dir": ["{dir}/wal"],
}
# These flags need something else to exist, do not start a server, or are newer than etcd 3.4.23.
LEFT_OUT = {"version", "config-file", "memory-mlock", "experimental-memory-mlock", "enable-distributed-tracing",
            "experimental-enable-distributed-tracing", "next-cluster-version-compatible"}


def usable(flag):
    return flag.name not in LEFT_OUT and (flag.name in TEXTS or flag.type in VALUES)


def at_random(table, release):
    """Chooses one to four settings at random, and passes them as flags, as variables or in a file."""
    dice = random.Random(SEED)
    flags = [f for f in table if usable(f)]
    for _ in range(ROUNDS):
        chosen = dice.sample(flags, dice.randint(1, 4))
        pairs = [(f, dice.choice(TEXTS.get(f.name) or VALUES[f.type])) for f in chosen]
        how = dice.choice(["flags", "flags", "variables", "file"])
        name = f"random/{how} " + " ".join(f"{f.name}={v}" for f, v in pairs)
        if how == "flags":
            yield Case(name, [f"--{f.name}={v}" for f, v in pairs])
        elif how == "variables":
            yield Case(name, variables={"ETCD_" + f.name.upper().replace("-", "_"): v for f, v in pairs})
        else:
            lines = [f"{f.name}: {v if f.type not in ('String', 'List') else repr(v)}" for f, v in pairs]
            yield Case(name, config=CONFIG + f"compat: {release}\n" + "\n".join(lines) + "\n")


def url_spellings(url):
    rest = url.removeprefix("http://")
    return [f" {url}\r\n", "HTTP://" + rest, f"{url}, {url}", url.replace("127.0.0.1", "[::ffff:127.0.0.1]"),
            url.replace(".1:", ".1:0")]


def spellings(table, _):
    """Sets each keyword in capitals and empty, and spells each list of URLs in unusual ways."""
    for flag in table:
        if flag.name == "listen-client-http-urls":  # It would move /health to another port.
            continue
        values = []
        if flag.name in TEXTS and flag.name != "wal-dir":
            values = [TEXTS[flag.name][0].upper(), ""]
        if flag.type.startswith("Urls") or flag.name == "initial-cluster":
            port = "{peer_port}" if "peer" in flag.name or "cluster" in flag.name else "{client_port}"
            values += url_spellings("http://127.0.0.1:" + ("0" if "metrics" in flag.name else port))
        if flag.name == "initial-cluster":
            values = ["s1=" + value + "," for value in values if "," not in value]
        for value in values:
            yield Case(f"spelling/{flag.name}={value!r}", [f"--{flag.name}={value}"])


def places(table, release):
    """Puts each flag at the top level of a file, with a value that is accepted only if the key is ignored."""
    for flag in table:
        yield Case(f"file/place of {flag.name}", config=CONFIG + f"compat: {release}\n{flag.name}: {{a: b}}\n")
