import pytest

from e2e.backup import s3
from e2e.backup.archive import Archive, new_member
from harness import TRUSS


@pytest.fixture
def kind():
    """The server under test. A test that also runs against etcd parametrizes this name."""
    return TRUSS


@pytest.fixture
def member(lab, kind):
    return new_member(lab, kind)


@pytest.fixture
def archive(lab):
    return Archive(lab)


@pytest.fixture
def bucket(lab):
    front = s3.Front(s3.Mock(page=1000))
    lab.defer(front.close)
    return front


@pytest.fixture
def bucket_archive(lab, bucket):
    return Archive(lab, f"s3://{s3.BUCKET}/etcd", bucket.env)
