# Gives a department a role above the roles of its teams, and later dissolves the department.
for team in web db; do
  keelson role add $team >&2
  keelson role grant-permission $team --prefix readwrite /org/$team/ >&2
  keelson put /org/$team/lead $team >&2
done
keelson namespace create department --prefix /org/ --role --force -w json
keelson role get department -w json
keelson namespace delete department --delete-keys --yes --force -w json
