using System.Security.Cryptography;

namespace RaftKv.Node;

/// <summary>The only slice of a state that is small enough to copy. Its digest is the SHA-256 of the copy.</summary>
/// <param name="state">The whole state, in a form that is identical on all members. Do not change it afterwards.</param>
public sealed class WholeSlice(ReadOnlyMemory<byte> state) : IMachineSlice
{
    /// <inheritdoc/>
    public SliceDigest Compute() => new(SHA256.HashData(state.Span), default);

    /// <inheritdoc/>
    public void Dispose()
    {
        // There is nothing to release, because the copy is garbage-collected.
    }
}
