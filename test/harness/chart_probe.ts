/** The default timing of the chart's readiness probe. The interop case `helm_chart` compares it with what Helm renders. */
export const CHART_READINESS = { periodSeconds: 1, timeoutSeconds: 1, failureThreshold: 2 } as const;
