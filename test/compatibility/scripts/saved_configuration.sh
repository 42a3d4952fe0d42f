# Uses the file that the earlier release's `config` has written, and writes one for the way back.
flags=(--backup-to s3://bucket --backup-retention 720h --backup-interval 1500ms --grpc-keepalive-interval 90s)
durations() { "$RELEASE" config --config-file "$1" | grep -E '^(backup-(retention|interval)|grpc-keepalive-interval):'; }
"$RELEASE" config "${flags[@]}" >saved.yaml
keelson config --config-file saved.yaml >again.yaml
durations again.yaml | while read -r key value _; do echo "{\"$key\": $value}"; done
