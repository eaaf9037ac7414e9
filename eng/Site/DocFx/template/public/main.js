// Mermaid would shrink a diagram to the width of a phone. With its natural size, main.css lets it scroll.
const naturalSize = { useMaxWidth: false };

export default { mermaid: { flowchart: naturalSize, sequence: naturalSize, state: naturalSize } };
