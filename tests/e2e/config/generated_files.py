"""Generates config files with anchors, merges, repeated keys, quoting, lists and typing mistakes."""
import json
import re

# The values are YAML. Each is written as a text (a tuple), a list, a section (a dict) or as it stands (a string).
SETTINGS = {
    "data-dir": [("data",), ("a: b",), ("it's # here",), ("",), "", "~"],
    "wal-dir": [("wal",), ("",), "", "null"],
    "initial-cluster-token": [("orders",), ("",), ("yes",), ("1e3",), "", "!!str 5", ">-\n  folded\n  text", "|\n  literal"],
    "max-wals": ["7", "010", "08", "0x10", "0b11", "+3", "1_0", "1e1", "7.0", "~", "-1", "1.5", "many"],
    "max-snapshots": ["2", "3", ""],
    "quota-backend-bytes": ["7000000", "8.589934592e+09", "!!int '9000000'"],
    "initial-election-tick-advance": ["true", "False", "yes", "OFF", "n", "", "maybe"],
    "corrupt-check-time": ["600000000000", "6e+11", "10m"],
    "auto-compaction-retention": [("30m",), ("2h",), ("",)],
    "host-whitelist": [("127.0.0.1,b.example",), ("*",), ("",)],
    "log-outputs": [["stderr"], ["stderr", "a,b.log"], ["stderr", "one.log", "two.log"], [], ""],
    "socket-options": [{"reuse-port": "true"}, {}, ""],
    "enable-v2": ["true", "[obsolete]"],
    "no-such-key": ["1", {"name": ("other",)}],
}
ALLOWED_NAMES = [["Example"], ["Example, Ltd"], ["other", "Example"], [], ""]

# Each mistake replaces one match of a pattern.
MISTAKES = [
    (r"(?m)(?<=\S)['\"]$", ""), (r": ['\"]", ": "), (r": (?=\S)", ":"), (r": (?=\S)", " "), (r": (?=\S)", ":\u00a0"), (r"(?m)[\]}]$", ""),
    (r"(?m)^  ", "\t"), (r"(?m)^  ", ""), (r"(?m)^(?=\w)", " "), (r"(?m)^  (?=\w)", "- "), (r"(?<=[a-z])-(?=[a-z-]+:)", "_"),
    (r"(?m)^(?=\w)", "---\n"), (r"(?m)^[a-z]", "x"), (r"\*a", "*b"), (r"&a\d+ ?", ""), (r"(?m)(?<=- ).*$", ""), (r"(?<=- )", "cn: "),
    (r"\[(\w+)\]", r"\1"), (r"(?m)(?<=: )(\w+)$", r"[\1]"), (r"(?m)(?<=: )\w+$", "{{ value }}"), (r'"([^"\n]+)"', "\u201c\\1\u201d"),
]
SAVED = [lambda text: text.encode()] * 6 + [
    lambda text: text.encode("utf-8-sig"), lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    lambda text: text.replace("\n", "\r").encode(), lambda text: text.rstrip("\n").encode(), lambda text: ("---\n" + text + "...\n").encode()]


class Writer:
    def __init__(self, dice):
        self.dice, self.definitions = dice, []

    def text(self, text, in_flow):
        forms = [json.dumps(text), "'" + text.replace("'", "''") + "'"]
        can_be_plain = re.fullmatch(r"[a-zA-Z/][\w/.=:-]{3,}" if in_flow else r"[a-zA-Z/][\w/.=:,-]{3,}", text)
        return self.dice.choice(forms + [text] * 2 * bool(can_be_plain))

    def flow(self, value):
        if isinstance(value, tuple):
            return self.text(value[0], True)
        if isinstance(value, list):
            return "[" + ", ".join(self.text(item, True) for item in value) + "]"
        if isinstance(value, dict):
            return "{" + ", ".join(f"{key}: {self.flow(inner)}" for key, inner in value.items()) + "}"
        return "block" if "\n" in value else value or "~"

    def alias(self, value):
        anchor = f"a{len(self.definitions)}"
        self.definitions.append(f"x-{anchor}: &{anchor} {self.flow(value)}\n")
        return "*" + anchor

    def entry(self, key, value, indent):
        dice, head = self.dice, f"{indent}{key}:"
        comment = dice.choice([""] * 8 + [" # note", "\t# it was \u201c5\u201d"])
        if dice.random() < 0.1:
            merged = [self.alias({key: value}) for _ in range(dice.randint(1, 2))]
            return f"{indent}<<: {merged[0] if len(merged) == 1 else '[' + ', '.join(merged) + ']'}\n"
        if dice.random() < 0.1:
            return f"{head} {self.alias(value)}\n"
        if value and isinstance(value, dict) and dice.random() < 0.7:
            return head + "\n" + "".join(self.entry(*pair, indent + "  ") for pair in value.items())
        if value and isinstance(value, list) and dice.random() < 0.6:
            return head + "\n" + "".join(f"{indent}  - {self.text(item, False)}\n" for item in value)
        if isinstance(value, str):
            return f"{head} {value}\n"
        return f"{head} {self.text(value[0], False) if isinstance(value, tuple) else self.flow(value)}{comment}\n"

    def merged_list(self, key):
        """Merges two maps that both have the key."""
        return f"<<: [{', '.join(self.alias({key: self.dice.choice(SETTINGS[key])}) for _ in range(2))}]\n"


def generate(dice, client_url, peer_url, server, ca):
    """Returns the bytes of a file for a member that serves TLS with the certificate `server`."""
    def security():
        section = {"cert-file": (str(server.cert),), "key-file": (str(server.key),)}
        if dice.random() < 0.7:
            section |= {"trusted-ca-file": (str(ca.cert),), "client-cert-auth": dice.choice(["true", "on", "no"]),
                        "allowed-cn": dice.choice(ALLOWED_NAMES)}
        return "client-transport-security", section

    pairs = [("name", ("first",)), ("listen-client-urls", (client_url,)), ("advertise-client-urls", (client_url,)),
             ("listen-peer-urls", (peer_url,)), ("initial-advertise-peer-urls", (peer_url,)), ("initial-cluster", (f"first={peer_url}",)),
             ("heartbeat-interval", "10"), ("election-timeout", "100"), *(security() for _ in range(dice.choice([1, 1, 2])))]
    for key in dice.sample(sorted(SETTINGS), dice.randint(2, 6)):
        pairs += [(dice.choice([key] * 9 + [key.title()]), dice.choice(SETTINGS[key])) for _ in range(dice.choice([1, 1, 2]))]
    writer = Writer(dice)
    entries = [writer.entry(key, value, "") for key, value in pairs]
    entries += [writer.merged_list(dice.choice(["max-snapshots", "wal-dir", "initial-cluster-token"])) for _ in range(dice.randint(0, 1))]
    dice.shuffle(entries)
    text = "".join(writer.definitions + entries)
    pattern, replacement = dice.choice(MISTAKES)
    if dice.random() < 0.5 and (matches := list(re.finditer(pattern, text))):
        match = dice.choice(matches)
        text = text[:match.start()] + match.expand(replacement) + text[match.end():]
    return dice.choice(SAVED)(text)
