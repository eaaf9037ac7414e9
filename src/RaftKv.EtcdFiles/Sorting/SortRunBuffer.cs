using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>The buffer of one sort run. Records grow from the start and heads (the sort keys) grow from the end, until they meet.</summary>
/// <param name="bytes">The capacity. A version that exceeds it gets a run of its own.</param>
internal sealed class SortRunBuffer(int bytes) : IDisposable
{
    private NativeMemoryBlock _memory = new(AlignTo8Bytes(bytes));
    private int _recordBytes;

    /// <summary>The number of versions.</summary>
    public int VersionCount { get; private set; }

    /// <summary>The size of the buffer.</summary>
    public int CapacityBytes => _memory.Length;

    /// <summary>The heads. They are in order after <see cref="Sort"/>.</summary>
    public Span<VersionSortKey> SortKeys =>
        MemoryMarshal.Cast<byte, VersionSortKey>(_memory.Span[(_memory.Length - (VersionCount * Unsafe.SizeOf<VersionSortKey>()))..]);

    /// <summary>Adds a version, if there is room.</summary>
    public bool TryAdd(long revision, int subRevision, bool isDeletion, ReadOnlySpan<byte> record)
    {
        long neededBytes = _recordBytes + record.Length + ((VersionCount + 1L) * Unsafe.SizeOf<VersionSortKey>());
        if (neededBytes > _memory.Length)
        {
            if (VersionCount > 0)
                return false;
            _memory.Dispose();
            _memory = new NativeMemoryBlock(AlignTo8Bytes(checked((int)neededBytes)));
        }
        record.CopyTo(_memory.Span[_recordBytes..]);
        VersionCount++;
        // Heads grow downwards, so the newest is at index 0.
        SortKeys[0] = new VersionSortKey(revision, subRevision, isDeletion, _recordBytes, record.Length);
        _recordBytes += record.Length;
        return true;
    }

    public ReadOnlySpan<byte> RecordOf(VersionSortKey sortKey) => _memory.Span.Slice(sortKey.RecordOffset, sortKey.RecordLength);

    /// <summary>Prefaults the buffer.</summary>
    public void Prefault() => _memory.Prefault();

    public void Sort() => SortKeys.Sort();

    /// <summary>Empties the buffer for reuse.</summary>
    public void Clear() => (VersionCount, _recordBytes) = (0, 0);

    public void Dispose() => _memory.Dispose();

    // Keeps the heads at the end of the buffer aligned.
    private static int AlignTo8Bytes(int bytes) => checked(bytes + sizeof(long) - 1) & -sizeof(long);
}
