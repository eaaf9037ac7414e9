using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Tests.Support;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: <see cref="EnvelopePool"/>: a leader reuses command buffers, but never too early.</summary>
public sealed class CommandMemoryTests
{
    // The core drops entries from memory in blocks of this size.
    private const int Stretch = 512;

    private readonly LoneLeader _leader = new();
    private readonly HashSet<byte[]> _memory = [];
    private int _proposed;

    [Fact]
    public void A_buffer_is_reused_once_the_disk_state_machine_and_core_release_it()
    {
        for (int round = 0; round < 100; round++)
        {
            ProposeSome(100);
            _leader.Write();
            _leader.Apply();
        }
        Assert.InRange(_memory.Count, Stretch, 7 * Stretch);
        RequireAllApplied();
    }

    [Fact]
    public void A_buffer_that_waits_for_the_disk_is_not_reused()
    {
        for (int round = 0; round < 60; round++)
        {
            ProposeSome(100);
            _leader.Write();
            _leader.Apply();
        }
        int before = _proposed;
        for (int round = 0; round < 3 * Stretch / 100; round++)
            ProposeSome(100);
        Assert.Equal(Enumerable.Range(before, _proposed - before), _leader.Unwritten.Select(command => BitConverter.ToInt32(command)));
        _leader.Write();
        _leader.Apply();
        RequireAllApplied();
    }

    [Fact]
    public void A_buffer_is_not_reused_until_its_entry_is_applied()
    {
        for (int round = 0; round < 10 * Stretch / 100; round++)
        {
            ProposeSome(100);
            _leader.Write();
        }
        Assert.Equal(_proposed, _memory.Count);
        _leader.Apply();
        RequireAllApplied();
        ProposeSome(100);
        _leader.Write();
        _leader.Apply();
        int known = _memory.Count;
        ProposeSome(100);
        Assert.Equal(known, _memory.Count);
    }

    [Fact]
    public void Large_commands_and_buffers_beyond_the_limit_are_not_pooled()
    {
        EnvelopePool pool = new(bytesMax: 128);
        Assert.Null(pool.Rent(4097));
        Assert.Equal(4096, pool.Rent(4096)!.Length);
        byte[] first = pool.Rent(65)!;
        byte[] second = pool.Rent(128)!;
        Assert.Equal((128, 128), (first.Length, second.Length));
        pool.Return(first);
        pool.Return(second);
        Assert.Same(first, pool.Rent(100));
        Assert.NotSame(second, pool.Rent(100));
    }

    private void ProposeSome(int count)
    {
        for (int i = 0; i < count; i++)
        {
            AwaitedProposal proposal = new(BitConverter.GetBytes(_proposed++), _leader.Pool);
            _memory.Add(proposal.RentedBuffer!.Value.Memory);
            _leader.Input(proposal);
        }
    }

    private void RequireAllApplied() =>
        Assert.Equal(Enumerable.Range(0, _proposed), _leader.Machine.Commands.Select(command => BitConverter.ToInt32(command)));
}
