using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>Source: <see cref="IApplyHints"/>, as the key-value state machine gives them.</summary>
public sealed class ApplyHintsTests : IDisposable
{
    private readonly KeyValueStateMachine _machine = new(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions());

    private IApplyHints Hints => _machine;

    [Fact]
    public void Only_a_put_is_hinted_as_quick_to_apply()
    {
        Operation put = Operation.Put("key", "value");
        Assert.True(Hints.IsQuick(CommandCodec.Encode(new OperationCommand(put))));
        Assert.False(Hints.IsQuick(CommandCodec.Encode(new OperationCommand(Operation.Delete(KeyRange.Between("a", "z"))))));
        Assert.False(Hints.IsQuick(CommandCodec.Encode(new OperationCommand(Operation.Nested(Transaction.Always(put))))));
        Assert.False(Hints.IsQuick(default));
    }

    [Fact]
    public void TakeObserved_reports_a_read_only_once()
    {
        Assert.False(Hints.TakeObserved());
        _machine.StoreFile.ReaderGate.Enter();
        _machine.StoreFile.ReaderGate.Leave();
        Assert.Equal([true, false], [Hints.TakeObserved(), Hints.TakeObserved()]);
    }

    [Fact]
    public async Task TakeObserved_reports_a_watch_for_as_long_as_it_waits()
    {
        Task waiting = _machine.RevisionSignal.WaitForRevisionAsync(2, TestContext.Current.CancellationToken);
        Assert.Equal([true, true], [Hints.TakeObserved(), Hints.TakeObserved()]);
        _machine.RevisionSignal.Publish(2);
        await waiting;
        Assert.False(Hints.TakeObserved());
    }

    public void Dispose() => _machine.Dispose();
}
