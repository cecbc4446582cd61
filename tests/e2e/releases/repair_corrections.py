"""The intended differences between the results of `walctl fsck` and `walctl repair` in the previous release and today.

A correction takes the previous release's fields and today's, and returns the names of those that it explains.
"""
import re

UNCHECKED = re.compile(r"(?<=keys that last changed at or before revision )\d+")


def without_changed_advice(value):
    """Removes the advice on copies and on --discard-lost, which is new, and the flags that `snapctl restore` no longer needs.

    It also rewords the claims about other members that fsck had not asked, and ignores the file member/lost-data that a repair writes.
    """
    if isinstance(value, dict):
        return {name: without_changed_advice(field) for name, field in value.items()}
    if isinstance(value, list):
        return [without_changed_advice(item) for item in value
                if not str(item).startswith("a repair is possible with a loss: ") and "member/lost-data" not in str(item)]
    if not isinstance(value, str):
        return value
    text = value.removesuffix("; a copy of a running member needs --force-new-cluster once")
    text = re.sub("no (reachable )?member has (an|offered a) ", "this member has no ", text)
    return re.sub(r"(snapctl restore [^`]*) --bump-revision 1000000000 --mark-compacted", r"\1", text)


def extended_lists(old, new):
    """Returns the lists of lines that have only gained lines."""
    return [name for name in ("fsck.why", "repair.steps") if name in old and [line for line in new[name] if line in old[name]] == old[name]]


def a_lost_end_is_fetched_or_accepted(old, new):
    """If the WAL may have lost its end, fsck no longer advises a plain repair. The repair still writes the same files."""
    cases = set(new.get("fsck.member.cases", ()))
    if not cases & {"lost-entries", "unrepairable-wal"} or not old["fsck.next"].startswith("walctl repair"):
        return []
    if "repair.neededFlag" in new:
        return ["repair.neededFlag", "fsck.next", "repair.next", *extended_lists(old, new)]
    return ["fsck.next", *extended_lists(old, new)] if "lost-entries" in cases and new["fsck.next"] == "" else []


def a_sole_voter_keeps_a_wal_with_a_lost_end(old, new):
    """The repair refuses, because the lost end may have held writes that the database lacks."""
    refuses = (new.get("fsck.member.cases"), new.get("fsck.verdict"), new["repair.exit"]) == (["no-copy"], "UNKNOWN", 5)
    if not refuses or old["fsck.verdict"] != "COVERED" or "and no other member has a copy" not in new["fsck.member.detail"]:
        return []
    return [name for name in old if name not in ("fsck.member.outcome", "fsck.member.cases")]


def a_sole_voter_without_a_database_can_keep_its_first_entries(old, new):
    """Both releases refuse the start and the repair. Today's advice also offers --force-new-cluster."""
    if (old.get("fsck.member.cases"), new.get("fsck.member.cases")) != (["unrepairable-wal"], ["no-copy"]):
        return []
    if "is missing or unreadable" not in new["fsck.member.detail"] or "--force-new-cluster" not in new["fsck.why"][-1]:
        return []
    return ["fsck.member.cases", "fsck.member.detail", "fsck.why", "repair.steps"]


def a_member_notices_a_lost_end_beside_a_corrupt_database(old, new):
    if (old.get("fsck.member.outcome"), new.get("fsck.member.outcome")) != ("starts-incomplete", "needs-peers"):
        return []
    return ["fsck.member.outcome", "fsck.member.detail", *extended_lists(old, new)]


def values_after_a_corrupt_entry_are_compared(old, new):
    """The number of values that could not be compared is the same, but their range of revisions is narrower."""
    before, now = ("\n".join(fields.get("fsck.why", ())) for fields in (old, new))
    if not UNCHECKED.search(before) or UNCHECKED.sub("", before) != UNCHECKED.sub("", now):
        return []
    return ["fsck.why"] if int(UNCHECKED.search(now)[0]) < int(UNCHECKED.search(before)[0]) else []


CORRECTIONS = [a_lost_end_is_fetched_or_accepted, a_sole_voter_keeps_a_wal_with_a_lost_end,
               a_sole_voter_without_a_database_can_keep_its_first_entries,
               a_member_notices_a_lost_end_beside_a_corrupt_database, values_after_a_corrupt_entry_are_compared]
