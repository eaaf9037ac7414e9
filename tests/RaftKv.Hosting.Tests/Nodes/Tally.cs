using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Hosting.Tests.Nodes;

/// <summary>A fenced counter. Members with different factors diverge, and a short command makes it throw.</summary>
internal sealed class Tally(long factor = 1) : InMemoryStateMachine, IAttestedMachine, IDisposable
{
    private long _total;

    public long Total => Read(() => _total);

    public int Disposals { get; private set; }

    public static byte[] Add(long amount, Term term = default) => [.. BitConverter.GetBytes(amount), .. BitConverter.GetBytes(term.Value)];

    public IMachineSlice OpenSlice(ReadOnlyMemory<byte> from, int format) => new WholeSlice(BitConverter.GetBytes(_total));

    public void Dispose() => Disposals++;

    protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command)
    {
        long term = BitConverter.ToInt64(command[8..]);
        if (term == 0 || term == Applied.Term.Value)
            _total += factor * BitConverter.ToInt64(command);
        return default;
    }

    protected override void Save(Stream destination) => destination.Write(BitConverter.GetBytes(_total));

    protected override void Load(Stream source)
    {
        using BinaryReader reader = new(source);
        _total = reader.ReadInt64();
    }
}
