using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>A sorted run in the temporary file. Its heads (the sort keys) come first, followed by the records in the same order.</summary>
/// <param name="sortKeys">Reads the heads.</param>
/// <param name="records">Reads the records. Null in the measuring pass.</param>
/// <param name="count">The number of versions.</param>
internal sealed class FileSortRunCursor(SpillRangeReader sortKeys, SpillRangeReader? records, int count) : SortRunCursor
{
    private int _remainingCount = count;
    private bool _isRecordRead = true;

    public override bool MoveNext()
    {
        if (!_isRecordRead)
            records?.Read(CurrentKey.RecordLength);
        if (_remainingCount-- == 0)
            return false;
        CurrentKey = MemoryMarshal.Read<VersionSortKey>(sortKeys.Read(Unsafe.SizeOf<VersionSortKey>()));
        _isRecordRead = false;
        return true;
    }

    public override ReadOnlySpan<byte> ReadRecord()
    {
        _isRecordRead = true;
        return records!.Read(CurrentKey.RecordLength);
    }
}
