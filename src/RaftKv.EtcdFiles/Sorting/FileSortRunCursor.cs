using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>A sorted run in the temporary file. Its heads (the sort keys) come first, followed by the records in the same order.</summary>
/// <param name="sortKeyReader">Reads the heads.</param>
/// <param name="recordReader">Reads the records. Null in the measuring pass.</param>
/// <param name="versionCount">The number of versions.</param>
internal sealed class FileSortRunCursor(SpillRangeReader sortKeyReader, SpillRangeReader? recordReader, int versionCount) : SortRunCursor
{
    private int _remainingCount = versionCount;
    private bool _isRecordRead = true;

    public override bool MoveNext()
    {
        if (!_isRecordRead)
            recordReader?.Read(CurrentKey.RecordLength);
        if (_remainingCount-- == 0)
            return false;
        CurrentKey = MemoryMarshal.Read<VersionSortKey>(sortKeyReader.Read(Unsafe.SizeOf<VersionSortKey>()));
        _isRecordRead = false;
        return true;
    }

    public override ReadOnlySpan<byte> ReadRecord()
    {
        _isRecordRead = true;
        return recordReader!.Read(CurrentKey.RecordLength);
    }
}
