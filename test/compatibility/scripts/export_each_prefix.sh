# Exports each prefix to one scratch file and hands it on, through a wrapper whose default a later flag overrides.
export_keys() { keelson export --prefix /default/ "$@" >&2; }
for team in red blue; do
  keelson put /teams/$team/lead $team >&2
  export_keys --prefix /teams/$team/ --force scratch.json
  tr -d '\n' <scratch.json && echo
done
