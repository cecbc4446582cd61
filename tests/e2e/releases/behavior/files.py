"""Scenarios in which the tools work on intact and corrupt files. inputs.py describes the files, and observer.expand() the braces."""
from e2e.releases.behavior.inputs import POD, unpack

DIRECTORIES = ("{good|killed|peer0|absent|empty|wal-flip|wal-hole|wal-gone|wal-torn|wal-lost|db-flip|db-page|db-gone|db-meta|db-short"
               "|both-flip|snap-bad|peer-wal-flip|peer-db-page}")
DATABASES = "{good|killed|db-flip|db-page|db-gone|db-meta|db-short|good.db|flip.db|short.db|notes.txt|absent}"
# The commands only store these URLs, and never connect to them.
URLS = {"URL1": "http://127.0.0.1:1", "URL2": "http://127.0.0.1:2"}
EMPTY_SELECTORS = "{--prefix ''|--only ''|--prefix '' --only t|--prefix /app --only ''|--prefix '' --only ''}"
REPEATED_SELECTORS = "{--prefix /app/k1 --prefix /app/k2|--only t --only /app/k4|--prefix /app/k1 --prefix ''|--prefix '' --prefix /app/k1}"


def on(tool, inputs, *commands):
    """Returns the patterns of a tool's commands, with `inputs` in place of each `@`."""
    return [f"{tool} {command.replace('@', inputs)}" for command in commands]


def walctl(observer):
    unpack(observer.dir)
    observer.variables |= URLS
    observer.reads(*on("walctl", DIRECTORIES, "{info|verify|dump|log|top|fsck|survey|survey good} @", "dump @ --raw", f"history @ {POD}"))
    observer.reads("walctl survey peer0 peer1 peer2", *on(
        "walctl", "{good|wal-flip}",
        "dump @ {--fields|--redact|--pretty|--objects|--start-index 5 --end-index 9|--entry-type ConfigChange,IRRTxn|--limit 2}",
        "log @ {--prefix /app/k1|--from-rev 50|--from-rev 9999|--from-index 50 --reads|--objects|--redact}",
        "log @ {--prefix ''|--prefix /app/k1 --prefix /app/k2|--prefix '' --prefix /app/k1}",
        f"history @ {POD} --changes", "history @ {absent|/app/k3 --redact}",
        "top @ {--by key -n 3|-n 0|--by operation|--by user}",
        "info @/member", "fsck @{/member/wal| --wal-dir killed/member/wal}"))
    observer.writes(*on(
        "walctl", DIRECTORIES, "repair @ {|-n|--discard-lost}", "reset-members @ --initial-cluster s1=$URL1 -n", "migrate @ --target-version 3.5"))
    observer.writes(*on(
        "walctl", "{good|wal-flip}",
        "reset-members @ --initial-cluster a=$URL1,b=$URL2 --name b --cluster-token t --bump-revision 99 --mark-compacted",
        "reset-members @ --undo absent",
        "reset-members @ --initial-cluster a=$URL1 --name a --initial-cluster-token t {|--dry-run}",
        "migrate @ --target-version {3.7 -n|3.6|3.5 --force}"))
    observer.varies("walctl reset-members good --name a --initial-cluster {a|b}=$URL2 --initial-cluster a=$URL1 -n", enumerated=r"\.peerURLs\[\]")


def snapctl(observer):
    unpack(observer.dir)
    observer.variables |= URLS
    for inputs in DATABASES, "{archive|archive-bad}":
        observer.reads(*on("snapctl", inputs, "{status|hashkv|verify|get|history|diff early.db} @"))
        observer.writes(*on("snapctl", inputs, "{cut|copy-db} @ out.db", "restore @ --data-dir out {|-n}"))
    observer.reads(*on(
        "snapctl", "{good.db|flip.db|archive}",
        "status @ --check-hash", "hashkv @ --rev {50|2}", "{verify|get} @ --skip-hash-check",
        "get @ {|--keys-only} {--redact|--unencrypted|--objects}",
        "get @ {--keys-only|--only t --value-only|--only absent|--rev 50|--rev 9999|--rev 2}",
        f"history @ {POD} --changes", "history @ {--prefix /app/k3 --redact|--only absent}",
        "diff good.db @ {|--rev-a 63 --changes}", "diff early.db @ {--values --touched|--redact}", "diff @ early.db --objects --values"))
    for selectors in EMPTY_SELECTORS, REPEATED_SELECTORS:
        observer.reads("snapctl {get|history|diff early.db} good.db " + selectors)
    observer.reads("snapctl get good.db --prefix '' --only t --value-only")
    observer.writes(*on(
        "snapctl", "{good.db|flip.db|archive}",
        "restore @ {--bump-revision 99 --mark-compacted --wal-dir w|--skip-hash-check --name n|--keep-revisions}",
        "restore @ --name n --initial-cluster n=$URL1 --initial-advertise-peer-urls $URL1 --cluster-token t",
        "restore --from @ --all-members --data-dir out --initial-cluster a=$URL1,b=$URL2"))
    observer.writes(
        "snapctl restore good.db --data-dir good",
        "snapctl restore good.db --name n --initial-cluster n=$URL1 --initial-advertise-peer-urls $URL2 --initial-advertise-peer-urls $URL1",
        "snapctl restore good.db --name n --initial-cluster {n=$URL2|n=$URL1} --initial-cluster n=$URL1 --initial-advertise-peer-urls $URL1")
    observer.varies("snapctl restore good.db --name n --initial-cluster m=$URL2 --initial-cluster n=$URL1 --initial-advertise-peer-urls $URL1",
                    enumerated=r"\.members")
    observer.varies("snapctl keygen {key|notes.txt}")


def boltctl(observer):
    unpack(observer.dir)
    observer.reads(*on("boltctl", DATABASES, "{check|info|stats|buckets|keys|dump|pages|scan|top|freelist show} @", "get @ key 52", "page @ --all"))
    observer.reads(*on(
        "boltctl", "{good|db-page}",
        "check @ {--limit 1 --threads 1|--from-page 4}", "info @ --state 0", "freelist show @ --runs",
        "keys @ {key --reverse -n 3|key --raw|key --prefix /app/k1|absent}",
        "get @ {meta consistent_index|key 9999|meta 7465726d --hex-key|key 64 --objects}",
        "dump @ {--redact|--raw|key --objects|key --prefix ''|key --prefix '' --prefix /app/k1}",
        "pages @ --type leaf", "page @ {0 4 --hex|99999}", "page-item @ 4 0 {|--key-only|--value-only}",
        "scan @ {--from-rev 60 --prefix /reg --objects|--from-rev 60|--redact}",
        "top @ {--by bucket|--by age|--by versions --rows 3|--depth 2|--depth 0|-n 1|-n 0}"))
    observer.writes(*on("boltctl", DATABASES, "{compact|salvage|surgery rebuild-freelist|plot} @ --to out", "salvage @ -n"))
    observer.writes(*on(
        "boltctl", "{good|db-page}",
        "compact @ {|-n|--to notes.txt|--in-place --page-size 8192 --fill 0.5 --freelist synced --no-verify}",
        "salvage @ --in-place --no-stale", "freelist convert @ --form synced --to out",
        "surgery copy-page @ --page 4 --onto 5 --to out",
        "surgery {clear-elements --first 0 --last 1|clear-page} @ --page 4 --to out",
        "surgery {revert-meta|abandon-freelist} @ --to out",
        "surgery update-meta @ --meta 0 --txid 99 --freelist-page 4 --to out",
        "surgery {rename-bucket --as b|remove-bucket} @ --bucket alarm --to out"))
