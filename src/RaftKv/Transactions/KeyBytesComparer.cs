namespace RaftKv.Transactions;

/// <summary>Compares keys lexicographically by bytes.</summary>
internal sealed class KeyBytesComparer : IComparer<ReadOnlyMemory<byte>>
{
    public static KeyBytesComparer Instance { get; } = new();

    public int Compare(ReadOnlyMemory<byte> x, ReadOnlyMemory<byte> y) => x.Span.SequenceCompareTo(y.Span);
}
