using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Matches versions against <see cref="TransientValues"/> rules. Not thread-safe.</summary>
internal sealed class TransientValueMatcher
{
    private byte[] _valueBuffer = [];

    public IReadOnlyList<TransientValues> Rules { get; set; } = [];

    /// <summary>Whether any rule's key prefix matches a key.</summary>
    public bool MatchesKey(ReadOnlySpan<byte> key)
    {
        for (int i = 0; i < Rules.Count; i++)
        {
            if (key.StartsWith(Rules[i].KeyPrefix.Span))
                return true;
        }
        return false;
    }

    /// <summary>Matches a version that is in the caller's own memory. Its value is read only if that decides the result.</summary>
    public bool IsTransient(TreeTransaction transaction, ReadOnlySpan<byte> key, in VersionRecord version)
        => MatchesKey(key) && (IsTransient(key, []) || IsTransient(key, ReadValue(transaction, version)));

    public bool IsTransient(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        for (int i = 0; i < Rules.Count; i++)
        {
            if (key.StartsWith(Rules[i].KeyPrefix.Span) && value.StartsWith(Rules[i].ValuePrefix.Span))
                return true;
        }
        return false;
    }

    // Reads the whole value, because an overflow run has a single checksum.
    private ReadOnlySpan<byte> ReadValue(TreeTransaction transaction, scoped in VersionRecord version)
    {
        int length = checked((int)version.ValueLength);
        version.CopyValue(transaction.Reader, transaction.Trees, ScratchBuffer.EnsureCapacity(ref _valueBuffer, length));
        return _valueBuffer.AsSpan(0, length);
    }
}
