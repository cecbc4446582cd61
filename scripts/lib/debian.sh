# Sourced after common.sh: packages of Debian 12 for any processor, on any system that has apt, without root. Lists and downloads
# stay in a folder of their own; nothing is installed. TRUSS_DEBIAN_MIRROR names another mirror. Bash.

# use_debian FOLDER ARCH: reads the signed lists; `debian_get` is apt-get with them from now on
use_debian() {
  local folder=$1 mirror=${TRUSS_DEBIAN_MIRROR:-http://deb.debian.org/debian}
  local keys=/usr/share/keyrings/debian-archive-keyring.gpg
  [ -r "$keys" ] || { say "Debian's packages can't be verified without $keys: apt install debian-archive-keyring"; return 1; }
  mkdir -p "$folder"/{lists/partial,none}
  : >"$folder/status"
  printf "%s [signed-by=$keys] %s main\n" deb "$mirror bookworm" deb-src "$mirror bookworm" \
    deb "$mirror-security bookworm-security" deb-src "$mirror-security bookworm-security" >"$folder/sources.list"
  DEBIAN_OPTIONS=(-qq -o "Dir::Etc::SourceList=$folder/sources.list" -o "Dir::Etc::SourceParts=$folder/none"
    -o "Dir::State::Lists=$folder/lists" -o "Dir::State::Status=$folder/status" -o "Dir::Cache=$folder"
    -o "APT::Architecture=$2" -o "APT::Architectures=$2" -o Acquire::Languages=none -o "APT::Sandbox::User=$(id -un)")
  debian_get update --error-on=any
}

debian_get() { apt-get "${DEBIAN_OPTIONS[@]}" "$@"; }

# unpack_debian DOWNLOADS ROOT PACKAGE...: these alone, without what they depend on
unpack_debian() {
  local deb
  mkdir -p "$1" "$2"
  rm -f "$1"/*.deb
  (cd "$1" && debian_get download "${@:3}") || return 1
  for deb in "$1"/*.deb; do dpkg -x "$deb" "$2" || return 1; done
}
