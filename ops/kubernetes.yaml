# Three servers, each on a node and a volume of its own; docs/operations/deployment.md has the procedures. Before, with
# the name of your namespace in place of "default":
#   kv_client cert ca
#   kv_client cert server sundial-{0,1,2,3,4}.sundial sundial-{0,1,2,3,4}.sundial.default.svc localhost
#   kv_client cert client admin
#   kubectl create secret generic sundial-certs --from-file=certs/sundial-0.sundial
# Only the user admin has access at first. Give each application its own certificate, and use kv_client access grant.
# Clients inside the cluster: kv_client --server=sundial-0.sundial:9001,sundial-1.sundial:9001,sundial-2.sundial:9001 --certs=…
apiVersion: v1
kind: Service
metadata:
  name: sundial
spec:
  clusterIP: None
  # The servers have to find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: sundial }
  ports:
    - { name: rpc, port: 9001 }
    - { name: http, port: 9101 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: sundial
spec:
  maxUnavailable: 1
  # A pod that is not ready can always be replaced.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: { matchLabels: { app: sundial } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: sundial
spec:
  serviceName: sundial
  replicas: 3
  podManagementPolicy: Parallel
  # A rolling update would take a second pod while one is down. kubernetes-update.sh heeds the disruption budget.
  updateStrategy: { type: OnDelete }
  selector: { matchLabels: { app: sundial } }
  template:
    metadata:
      labels: { app: sundial }
    spec:
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: sundial } }
      containers:
        - name: server
          # Push the image of ops/Containerfile to your registry and name it here, or load it onto the nodes.
          image: sundial:2.0.0
          imagePullPolicy: IfNotPresent
          command: ["/bin/sh", "-c"]
          args:
            - |
              # A damaged file would keep the container from running, and so from receiving another one.
              if [ -e /data/restore.sundial ] && ! kv_client snapshot status /data/restore.sundial; then
                mv /data/restore.sundial /data/rejected.sundial
              fi
              if [ -e /data/restore.sundial ]; then
                # Every attempt keeps the previous data, which may be the only copy of some writes.
                if [ -e /data/server ]; then
                  mkdir -p /data/replaced
                  mv /data/server /data/replaced/`date +%Y%m%dT%H%M%S` || exit 1
                fi
                mv /data/restore.sundial /data/restored.sundial
              fi
              if [ -e /data/restored.sundial ]; then restore=--restore=/data/restored.sundial; fi
              exec kv_server --id=auto --port=9001 --host=0.0.0.0 --advertise=$HOSTNAME.sundial:9001 \
                --peers=sundial-0.sundial:9001,sundial-1.sundial:9001,sundial-2.sundial:9001 \
                --data-dir=/data/server --certs=/certs --http=0.0.0.0:9101 --log-format=json $restore
          ports:
            - { name: rpc, containerPort: 9001 }
            - { name: http, containerPort: 9101 }
          startupProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            periodSeconds: 2
            failureThreshold: 150
          # Only a server that does not answer at all is restarted. One without a majority, or with a full disk, is left alone.
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            timeoutSeconds: 2
            periodSeconds: 5
          resources:
            requests: { cpu: "1", memory: 1Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: certs, mountPath: /certs, readOnly: true }
      volumes:
        - name: certs
          secret: { secretName: sundial-certs }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 32Gi } }
