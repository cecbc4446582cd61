# bash completion of peerbench(1); generated from the command definitions.
_peerbench() {
  local word=${COMP_WORDS[COMP_CWORD]} last=${COMP_WORDS[COMP_CWORD-1]}
  local path=peerbench i
  # `--option=value` comes as three words
  if [ "$word" = '=' ]; then word=; elif [ "$last" = '=' ]; then last=${COMP_WORDS[COMP_CWORD-2]}; fi
  for ((i = 1; i < COMP_CWORD; i++)); do
    case "$path ${COMP_WORDS[i]}" in
    'peerbench channels') path='peerbench channels' ;;
    'peerbench heartbeat') path='peerbench heartbeat' ;;
    'peerbench mix') path='peerbench mix' ;;
    'peerbench serve') path='peerbench serve' ;;
    'peerbench doctor') path='peerbench doctor' ;;
    'peerbench compare') path='peerbench compare' ;;
    'peerbench top') path='peerbench top' ;;
    esac
  done
  case "$last" in
  --output | -o) COMPREPLY=($(compgen -W 'text json table' -- "$word")); return ;;
  --write-out | -w) return ;;
  --against) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --scratch) COMPREPLY=($(compgen -d -- "$word")); return ;;
  --snapshot-rate) return ;;
  --remote) return ;;
  --listen) return ;;
  --database-size) return ;;
  --cacert) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --cert) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --key) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --plot) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --target) return ;;
  --rate) return ;;
  --duration) return ;;
  --warm-up) return ;;
  --saturation) return ;;
  --append-bytes) return ;;
  --sizes) return ;;
  --snapshot-size) return ;;
  --snapshots) return ;;
  --during-snapshot) return ;;
  --interval) return ;;
  --gaps) return ;;
  --election-timeout) return ;;
  --profile) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --data-dir) COMPREPLY=($(compgen -d -- "$word")); return ;;
  --seed) return ;;
  --peers) return ;;
  --endpoints) return ;;
  --period) COMPREPLY=($(compgen -W 'minute hour' -- "$word")); return ;;
  --limit | -n) return ;;
  --user) return ;;
  --password) return ;;
  --dial-timeout) return ;;
  --command-timeout) return ;;
  esac
  case "$path" in
  'peerbench') COMPREPLY=($(compgen -W 'channels heartbeat mix serve doctor compare top --output --write-out --no-progress --help' -- "$word")) ;;
  'peerbench channels') COMPREPLY=($(compgen -W '--output --write-out --no-progress --self --against --scratch --temp-dir --keep --tls --snapshot-rate --remote --listen --database-size --cacert --cert --key --insecure-skip-tls-verify --plot --svg --target --rate --duration --for --warm-up --saturation --append-bytes --sizes --snapshot-size --snapshots --limits --help' -- "$word")) ;;
  'peerbench heartbeat') COMPREPLY=($(compgen -W '--output --write-out --no-progress --self --against --scratch --temp-dir --keep --tls --snapshot-rate --remote --listen --database-size --cacert --cert --key --insecure-skip-tls-verify --plot --svg --during-snapshot --interval --gaps --election-timeout --no-contrast --help' -- "$word")) ;;
  'peerbench mix') COMPREPLY=($(compgen -W '--output --write-out --no-progress --self --against --scratch --temp-dir --keep --tls --snapshot-rate --remote --listen --database-size --cacert --cert --key --insecure-skip-tls-verify --plot --svg --profile --data-dir --rate --duration --for --warm-up --seed --help' -- "$word")) ;;
  'peerbench serve') COMPREPLY=($(compgen -W '--output --write-out --no-progress --listen --cacert --cert --key --snapshot-rate --help' -- "$word")) ;;
  'peerbench doctor') COMPREPLY=($(compgen -W '--output --write-out --no-progress --data-dir --peers --cacert --cert --key --insecure-skip-tls-verify --duration --for --help' -- "$word")) ;;
  'peerbench compare') [[ $word == -* ]] || { COMPREPLY=($(compgen -f -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --help' -- "$word")) ;;
  'peerbench top') COMPREPLY=($(compgen -W '--output --write-out --no-progress --endpoints --endpoint --once --follow --interval --period --limit --rows --cacert --cert --key --insecure-skip-tls-verify --insecure-transport --user --password --dial-timeout --command-timeout --help' -- "$word")) ;;
  esac
}
complete -o filenames -F _peerbench peerbench
