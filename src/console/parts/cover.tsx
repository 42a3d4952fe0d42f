/** A placeholder that hides a secret value from onlookers until the user reveals it. */
export function Cover({ onLift }: { readonly onLift: () => void }) {
  return (
    <div class="empty">
      <h2>This is a secret</h2>
      <p>Its value is hidden until you reveal it.</p>
      <button type="button" onClick={onLift}>Show the value</button>
    </div>
  );
}
