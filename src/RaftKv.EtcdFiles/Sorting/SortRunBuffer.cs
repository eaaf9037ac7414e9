using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>The buffer of one sort run. Records grow from the start and heads (the sort keys) grow from the end, until they meet.</summary>
/// <param name="bytes">The capacity. A version that exceeds it gets a run of its own.</param>
internal sealed class SortRunBuffer(int bytes) : IDisposable
{
    private NativeBytes _memory = new(RoundUp(bytes));
    private int _length;

    /// <summary>The number of versions.</summary>
    public int Count { get; private set; }

    /// <summary>The size of the buffer.</summary>
    public int Bytes => _memory.Length;

    /// <summary>The heads. They are in order after <see cref="Sort"/>.</summary>
    public Span<VersionHead> Heads =>
        MemoryMarshal.Cast<byte, VersionHead>(_memory.Span[(_memory.Length - (Count * Unsafe.SizeOf<VersionHead>()))..]);

    /// <summary>Adds a version, if there is room.</summary>
    public bool TryAdd(long revision, int order, bool isDeletion, ReadOnlySpan<byte> record)
    {
        long needed = _length + record.Length + ((Count + 1L) * Unsafe.SizeOf<VersionHead>());
        if (needed > _memory.Length)
        {
            if (Count > 0)
                return false;
            _memory.Dispose();
            _memory = new NativeBytes(RoundUp(checked((int)needed)));
        }
        record.CopyTo(_memory.Span[_length..]);
        Count++;
        // Heads grow downwards, so the newest is at index 0.
        Heads[0] = new VersionHead(revision, order, isDeletion, _length, record.Length);
        _length += record.Length;
        return true;
    }

    public ReadOnlySpan<byte> RecordOf(VersionHead head) => _memory.Span.Slice(head.Start, head.Length);

    /// <summary>Prefaults the buffer.</summary>
    public void Prefault() => _memory.Prefault();

    public void Sort() => Heads.Sort();

    /// <summary>Empties the buffer for reuse.</summary>
    public void Clear() => (Count, _length) = (0, 0);

    public void Dispose() => _memory.Dispose();

    // Keeps the heads at the end of the buffer aligned.
    private static int RoundUp(int bytes) => checked(bytes + sizeof(long) - 1) & -sizeof(long);
}
