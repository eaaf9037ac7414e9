namespace RaftKv.EtcdFiles.Sorting;

/// <summary>A sorted run that stayed in memory.</summary>
internal sealed class MemoryRunCursor(SortRunBuffer memory) : SortRunCursor
{
    private int _next;

    public override bool MoveNext()
    {
        if (_next == memory.Count)
            return false;
        Head = memory.Heads[_next++];
        return true;
    }

    public override ReadOnlySpan<byte> ReadRecord() => memory.RecordOf(Head);
}
