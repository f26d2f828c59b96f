apiVersion: 1
providers:
  - {name: Strandline, folder: Strandline, type: file, options: {path: /etc/grafana/dashboards}}
