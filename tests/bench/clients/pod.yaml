apiVersion: v1
kind: Pod
metadata:
  labels: {app: bench, pod-template-hash: 7d4c9b6f55}
spec:
  volumes: [{name: data, emptyDir: {}}]
  containers:
    - name: main
      image: registry.local/team/service:1.27.3
      ports: [{containerPort: 8080, name: http}]
      resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 256Mi}}
      volumeMounts: [{name: data, mountPath: /data}]
      readinessProbe: {httpGet: {path: /ready, port: 8080}}
      env:
        - {name: SETTING_00, value: a value of the length that values have 00}
        - {name: SETTING_01, value: a value of the length that values have 01}
        - {name: SETTING_02, value: a value of the length that values have 02}
        - {name: SETTING_03, value: a value of the length that values have 03}
        - {name: SETTING_04, value: a value of the length that values have 04}
        - {name: SETTING_05, value: a value of the length that values have 05}
        - {name: SETTING_06, value: a value of the length that values have 06}
        - {name: SETTING_07, value: a value of the length that values have 07}
        - {name: SETTING_08, value: a value of the length that values have 08}
        - {name: SETTING_09, value: a value of the length that values have 09}
        - {name: SETTING_10, value: a value of the length that values have 10}
        - {name: SETTING_11, value: a value of the length that values have 11}
        - {name: SETTING_12, value: a value of the length that values have 12}
        - {name: SETTING_13, value: a value of the length that values have 13}
        - {name: SETTING_14, value: a value of the length that values have 14}
        - {name: SETTING_15, value: a value of the length that values have 15}
        - {name: SETTING_16, value: a value of the length that values have 16}
        - {name: SETTING_17, value: a value of the length that values have 17}
        - {name: SETTING_18, value: a value of the length that values have 18}
        - {name: SETTING_19, value: a value of the length that values have 19}
        - {name: SETTING_20, value: a value of the length that values have 20}
        - {name: SETTING_21, value: a value of the length that values have 21}
        - {name: SETTING_22, value: a value of the length that values have 22}
        - {name: SETTING_23, value: a value of the length that values have 23}
        - {name: SETTING_24, value: a value of the length that values have 24}
        - {name: SETTING_25, value: a value of the length that values have 25}
        - {name: SETTING_26, value: a value of the length that values have 26}
        - {name: SETTING_27, value: a value of the length that values have 27}
        - {name: SETTING_28, value: a value of the length that values have 28}
        - {name: SETTING_29, value: a value of the length that values have 29}
        - {name: SETTING_30, value: a value of the length that values have 30}
        - {name: SETTING_31, value: a value of the length that values have 31}
        - {name: SETTING_32, value: a value of the length that values have 32}
        - {name: SETTING_33, value: a value of the length that values have 33}
        - {name: SETTING_34, value: a value of the length that values have 34}
