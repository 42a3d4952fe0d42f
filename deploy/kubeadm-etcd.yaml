# A hardened alternative to kubeadm's manifest for etcd: a read-only root file system, one capability, and a startup probe
# that tolerates a rebuild. Fill in the member's current --name and address, and carry over your own flags:
#
#   sed "s|NODE|control-1|; s|ADDRESS|10.0.0.1|; s|IMAGE|keelson:VERSION-etcd|" kubeadm-etcd.yaml > etcd.yaml
#
# Move etcd.yaml into /etc/kubernetes/manifests, on one node at a time; see docs/from-etcd.md. kubeadm finds the member by the
# labels and the annotation, and `kubeadm reset` finds the data by the name of its volume.
apiVersion: v1
kind: Pod
metadata:
  name: etcd
  namespace: kube-system
  labels:
    component: etcd
    tier: control-plane
  annotations:
    kubeadm.kubernetes.io/etcd.advertise-client-urls: https://ADDRESS:2379
spec:
  hostNetwork: true
  priorityClassName: system-node-critical
  securityContext:
    # The certificates belong to root.
    runAsUser: 0
    runAsGroup: 0
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: etcd
      image: IMAGE
      imagePullPolicy: IfNotPresent
      command:
        - etcd
        - --name=NODE
        - --data-dir=/var/lib/etcd
        - --initial-cluster=NODE=https://ADDRESS:2380
        - --initial-advertise-peer-urls=https://ADDRESS:2380
        - --listen-peer-urls=https://ADDRESS:2380
        - --peer-cert-file=/etc/kubernetes/pki/etcd/peer.crt
        - --peer-key-file=/etc/kubernetes/pki/etcd/peer.key
        - --peer-trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt
        - --peer-client-cert-auth=true
        - --advertise-client-urls=https://ADDRESS:2379
        - --listen-client-urls=https://127.0.0.1:2379,https://ADDRESS:2379
        - --cert-file=/etc/kubernetes/pki/etcd/server.crt
        - --key-file=/etc/kubernetes/pki/etcd/server.key
        - --trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt
        - --client-cert-auth=true
        - --listen-metrics-urls=http://127.0.0.1:2381
        - --feature-gates=InitialCorruptCheck=true
        - --watch-progress-notify-interval=5s
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
          add: [DAC_OVERRIDE] # the CIS benchmark gives the data to etcd:etcd
      startupProbe: # a member that rebuilds its data or has a slow disk is not ready, but must not be killed
        httpGet: { host: 127.0.0.1, port: 2381, path: /livez }
        periodSeconds: 10
        timeoutSeconds: 15
        failureThreshold: 24
      livenessProbe:
        httpGet: { host: 127.0.0.1, port: 2381, path: /livez }
        periodSeconds: 10
        timeoutSeconds: 15
        failureThreshold: 8
      readinessProbe:
        httpGet: { host: 127.0.0.1, port: 2381, path: /readyz }
        periodSeconds: 1
        timeoutSeconds: 15
        failureThreshold: 3
      resources:
        requests:
          cpu: 100m
          memory: 100Mi
      volumeMounts:
        - name: etcd-data
          mountPath: /var/lib/etcd
        - name: etcd-certs
          mountPath: /etc/kubernetes/pki/etcd
          readOnly: true
  volumes:
    - name: etcd-data
      hostPath:
        path: /var/lib/etcd
        type: DirectoryOrCreate
    - name: etcd-certs
      hostPath:
        path: /etc/kubernetes/pki/etcd
        type: DirectoryOrCreate
