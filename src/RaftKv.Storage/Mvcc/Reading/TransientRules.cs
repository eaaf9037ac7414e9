using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Mvcc;

/// <summary>Matches versions against <see cref="TransientValues"/> rules. Not thread-safe.</summary>
internal sealed class TransientRules(PageFile file)
{
    private byte[] _value = [];

    public IReadOnlyList<TransientValues> Rules { get; set; } = [];

    /// <summary>Whether any rule's key prefix matches a key.</summary>
    public bool Concern(ReadOnlySpan<byte> key)
    {
        for (int i = 0; i < Rules.Count; i++)
        {
            if (key.StartsWith(Rules[i].KeyPrefix.Span))
                return true;
        }
        return false;
    }

    public bool Match(ReadOnlySpan<byte> key, in VersionRecord version)
    {
        for (int i = 0; i < Rules.Count; i++)
        {
            if (key.StartsWith(Rules[i].KeyPrefix.Span) && (Rules[i].ValuePrefix.IsEmpty || Value(version).StartsWith(Rules[i].ValuePrefix.Span)))
                return true;
        }
        return false;
    }

    // Reads the whole value, because an overflow run has a single checksum.
    private ReadOnlySpan<byte> Value(scoped in VersionRecord version)
    {
        int length = checked((int)version.ValueLength);
        version.CopyValue(file, Scratch.Reserve(ref _value, length));
        return _value.AsSpan(0, length);
    }
}
