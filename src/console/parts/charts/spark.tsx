const WIDTH = 120;
const HEIGHT = 24;

/** A sparkline: the trend of a metric, without axes. NaN marks a missing sample. */
export function Spark({ values }: { readonly values: readonly number[] }) {
  const max = Math.max(1, ...values.filter((value) => !Number.isNaN(value)));
  let path = "";
  let isDown = false;
  for (const [index, value] of values.entries()) {
    const isMeasured = !Number.isNaN(value);
    if (isMeasured) {
      const x = index / Math.max(1, values.length - 1) * WIDTH;
      const y = HEIGHT - 1 - value / max * (HEIGHT - 2);
      path += `${isDown ? "L" : "M"}${x.toFixed(1)} ${y.toFixed(1)}`;
    }
    isDown = isMeasured;
  }
  return (
    <svg class="spark" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
      <path d={path} vector-effect="non-scaling-stroke" />
    </svg>
  );
}
