using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>A sorted run in the temporary file. Its heads (the sort keys) come first, followed by the records in the same order.</summary>
/// <param name="heads">Reads the heads.</param>
/// <param name="records">Reads the records. Null in the measuring pass.</param>
/// <param name="count">The number of versions.</param>
internal sealed class PartInFile(SpillRangeReader heads, SpillRangeReader? records, int count) : SortedPart
{
    private int _left = count;
    private bool _isRead = true;

    public override bool MoveNext()
    {
        if (!_isRead)
            records?.Take(Head.Length);
        if (_left-- == 0)
            return false;
        Head = MemoryMarshal.Read<VersionHead>(heads.Take(Unsafe.SizeOf<VersionHead>()));
        _isRead = false;
        return true;
    }

    public override ReadOnlySpan<byte> ReadRecord()
    {
        _isRead = true;
        return records!.Take(Head.Length);
    }
}
