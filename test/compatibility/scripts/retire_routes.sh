# Deploys a file from version control, after two of its folders were retired.
for key in /routes/{a,b,c}/{url,weight}; do keelson put $key 1 >&2; done
printf 'prefix: /routes/\nkeys:\n  /routes/a/url: "1"\n  /routes/d/url: "1"\n' >routes.yaml
keelson import routes.yaml --prune --force --dry-run -w json
keelson import routes.yaml --prune --force --yes -w json
keelson get --prefix /routes/ -w json
