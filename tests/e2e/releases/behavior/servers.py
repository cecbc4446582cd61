"""Starts and reconfigures the scenarios' members. Every cluster has one voter, so an overloaded machine cannot cause an election."""
import collections
import re

from harness import TRUSS, wait_for


def start_cluster(lab, *flags, kind=TRUSS):
    return lab.cluster(kind, flags=["--strict-reconfig-check=false", "--disk-reserve-bytes=0", *flags])


def add_learner(cluster):
    """Returns a new learner that has all of the cluster's data."""
    learner = cluster.place(TRUSS)
    cluster[0].call("cluster/member/add", peerURLs=[learner.peer_url], isLearner=True)
    learner.initial_cluster, learner.initial_state = cluster.initial_cluster, "existing"
    learner.launch()
    wait_for(lambda: learner.items(serializable=True) == cluster[0].items(), "the learner to catch up")
    return learner


def lose_quorum(cluster):
    """Adds a voter that never starts, and waits until the leader has stepped down."""
    cluster[0].call("cluster/member/add", peerURLs=[cluster.place(TRUSS).peer_url])
    wait_for(lambda: not cluster[0].is_leader(), "the leader to step down")


def metric_facts(text):
    """Returns the type and the label names of each metric in Prometheus' text format."""
    facts = collections.defaultdict(set)
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.MULTILINE):
        facts[name].add(kind)
    for name, labels in re.findall(r"^(\w+)\{(.*)\} ", text, re.MULTILINE):
        facts[name].add("labels " + " ".join(sorted(re.findall(r'(\w+)="', labels))))
    return dict(facts)
