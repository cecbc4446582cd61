"""The bill of materials names each library in the form that Debian's security advisories use."""
import json

from harness import SOURCE, run


def test_libraries_are_named_by_their_source_packages(tmp_path):
    sources = tmp_path / "sources"
    sources.write_text("zlib1g-dev zlib 1:1.2.13.dfsg-1\nlibc glibc 2.36-9+deb12u10\n")
    bill = json.loads(run(SOURCE / "packaging/bill-of-materials", "1.2.3", sources, "16.2.0").out)
    assert bill["metadata"]["component"]["version"] == "1.2.3"
    assert [component["purl"] for component in bill["components"]] == [
        "pkg:deb/debian/glibc@2.36-9%2Bdeb12u10?arch=source&distro=debian-13",
        "pkg:deb/debian/zlib@1:1.2.13.dfsg-1?arch=source&distro=debian-13",
        "pkg:generic/gcc@16.2.0",
    ]
    assert bill["dependencies"] == [{"ref": "truss", "dependsOn": ["libc", "zlib1g-dev", "gcc"]}]
