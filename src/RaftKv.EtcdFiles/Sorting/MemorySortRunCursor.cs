namespace RaftKv.EtcdFiles.Sorting;

/// <summary>A sorted run that stayed in memory.</summary>
internal sealed class MemorySortRunCursor(SortRunBuffer buffer) : SortRunCursor
{
    private int _nextIndex;

    public override bool MoveNext()
    {
        if (_nextIndex == buffer.VersionCount)
            return false;
        CurrentKey = buffer.SortKeys[_nextIndex++];
        return true;
    }

    public override ReadOnlySpan<byte> ReadRecord() => buffer.RecordOf(CurrentKey);
}
