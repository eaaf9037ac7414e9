using System.Buffers;

namespace RaftKv;

/// <summary>Collects changes to parts of a JSON text, and leaves all other bytes as they are.</summary>
internal sealed class JsonEditor(ReadOnlyMemory<byte> json)
{
    private readonly List<(int Start, int Length, byte[] Text)> _edits = [];

    public bool HasEdits => _edits.Count > 0;

    /// <summary>Returns the position of a span that a document over this text has returned.</summary>
    public int PositionOf(ReadOnlySpan<byte> part) =>
        json.Span.Overlaps(part, out int position) ? position : throw new ArgumentException("The span is not part of the text.", nameof(part));

    public void Replace(int start, int length, byte[] text) => _edits.Add((start, length, text));

    public byte[] ToArray()
    {
        ArrayBufferWriter<byte> result = new(json.Length + _edits.Sum(static edit => edit.Text.Length));
        int copied = 0;
        // The sort is stable, so insertions at one position keep their order.
        foreach ((int start, int length, byte[] text) in _edits.OrderBy(static edit => edit.Start))
        {
            result.Write(json.Span[copied..start]);
            result.Write(text);
            copied = start + length;
        }
        result.Write(json.Span[copied..]);
        return result.WrittenSpan.ToArray();
    }
}
