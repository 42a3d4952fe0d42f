# Relies on the commands to refuse what an unset variable or a failed download gives.
for key in /t/red/a /t/redwood/a; do keelson put $key old >&2; done
revision=$(keelson put /t/red/b old -w json | grep -o '"revision":[0-9]*' | cut -d: -f2)
keelson export --prefix /t/red/ red.export >&2
keelson export --prefix /t/none/ none.export >&2
keelson put /t/redwood/a new >&2
echo '404: Not Found' >download.yaml
keelson rollback --prefix "/$TENANT" --to-revision "$revision" --yes >&2 || echo $?
keelson rollback --prefix /t/red --to-revision "$revision" --yes -w json || echo $?
keelson rollback --prefix /t/red/ --from "$SNAPSHOT" --yes -w json || echo $?
keelson import red.export --prefix "/t/$TENANT/" --yes >&2 || echo $?
keelson import none.export --prefix /t/red/ --prune --yes >&2 || echo $?
keelson import download.yaml --prefix /t/red/ --prune --yes >&2 || echo $?
keelson get --prefix /t/ -w json
