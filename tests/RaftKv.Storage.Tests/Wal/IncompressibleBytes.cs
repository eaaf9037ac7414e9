using RaftKv.Raft;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>Incompressible bytes that depend only on a seed.</summary>
internal sealed class IncompressibleBytes(ulong seed)
{
    private readonly SplittableRandom _random = new(seed);

    public void Fill(Span<byte> bytes) => _random.NextBytes(bytes);
}
