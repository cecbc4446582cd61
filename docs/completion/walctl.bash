# bash completion of walctl(1); generated from the command definitions.
_walctl() {
  local word=${COMP_WORDS[COMP_CWORD]} last=${COMP_WORDS[COMP_CWORD-1]}
  local path=walctl i
  # `--option=value` comes as three words
  if [ "$word" = '=' ]; then word=; elif [ "$last" = '=' ]; then last=${COMP_WORDS[COMP_CWORD-2]}; fi
  for ((i = 1; i < COMP_CWORD; i++)); do
    case "$path ${COMP_WORDS[i]}" in
    'walctl info') path='walctl info' ;;
    'walctl verify') path='walctl verify' ;;
    'walctl dump') path='walctl dump' ;;
    'walctl log') path='walctl log' ;;
    'walctl history') path='walctl history' ;;
    'walctl top') path='walctl top' ;;
    'walctl fsck') path='walctl fsck' ;;
    'walctl repair') path='walctl repair' ;;
    'walctl survey') path='walctl survey' ;;
    'walctl reset-members') path='walctl reset-members' ;;
    'walctl migrate') path='walctl migrate' ;;
    esac
  done
  case "$last" in
  --output | -o) COMPREPLY=($(compgen -W 'text json table' -- "$word")); return ;;
  --write-out | -w) return ;;
  --wal-dir) COMPREPLY=($(compgen -d -- "$word")); return ;;
  --start-snap) return ;;
  --from-index) return ;;
  --end-index) return ;;
  --limit) return ;;
  --entry-type) return ;;
  --stream-decoder) return ;;
  --descriptors) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --prefix) return ;;
  --from-rev) return ;;
  --by) COMPREPLY=($(compgen -W 'prefix key operation user' -- "$word")); return ;;
  --duration) return ;;
  --backup) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --v2-deprecation) COMPREPLY=($(compgen -W 'write-only-drop-data write-only-skip-check' -- "$word")); return ;;
  --initial-cluster) return ;;
  --name) return ;;
  --initial-cluster-token) return ;;
  --bump-revision) return ;;
  --undo) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --target-version) COMPREPLY=($(compgen -W '3.5 3.6 3.7 3.8' -- "$word")); return ;;
  esac
  case "$path" in
  'walctl') COMPREPLY=($(compgen -W 'info verify dump log history top fsck repair survey reset-members migrate --output --write-out --no-progress --wal-dir --help --help-all' -- "$word")) ;;
  'walctl info') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --help --help-all' -- "$word")) ;;
  'walctl verify') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --help --help-all' -- "$word")) ;;
  'walctl dump') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --start-snap --from-index --end-index --limit --entry-type --stream-decoder --fields --redact --raw --pretty --objects --descriptors --help --help-all' -- "$word")) ;;
  'walctl log') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --prefix --from-rev --from-index --reads --follow --redact --pretty --objects --descriptors --help --help-all' -- "$word")) ;;
  'walctl history') COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --redact --changes --pretty --objects --descriptors --help --help-all' -- "$word")) ;;
  'walctl top') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --by --limit --duration --help --help-all' -- "$word")) ;;
  'walctl fsck') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --help --help-all' -- "$word")) ;;
  'walctl repair') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --dry-run --backup --discard-lost --v2-deprecation --help --help-all' -- "$word")) ;;
  'walctl survey') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --help --help-all' -- "$word")) ;;
  'walctl reset-members') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --initial-cluster --name --initial-cluster-token --keep-revisions --bump-revision --mark-compacted --v2-deprecation --discard-lost --undo --dry-run --help --help-all' -- "$word")) ;;
  'walctl migrate') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --wal-dir --target-version --force --dry-run --help --help-all' -- "$word")) ;;
  esac
}
complete -o filenames -F _walctl walctl
