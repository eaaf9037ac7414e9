using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="HeartbeatCopyTracker"/>.</summary>
public sealed class HeartbeatCopyTests
{
    // A quiesced leader would send the woken follower nothing, which would then start an election.
    [Theory, InlineData(5, true), InlineData(6, false)]
    public void Only_the_copy_of_a_new_heartbeat_wakes_a_quiesced_follower(long copiedRound, bool staysQuiesced)
    {
        Follower follower = new();
        follower.Receive(round: 5);
        follower.Receive(round: 0, quiesces: true);
        Assert.True(follower.Driver.Status.IsQuiesced);

        follower.Receive(copiedRound, isCopy: true);

        Assert.Equal(staysQuiesced, follower.Driver.Status.IsQuiesced);
    }

    private sealed class Follower : DrivenMember
    {
        private static readonly NodeId Self = new(1);

        public Follower()
        {
            RaftRestore restored = new() { Configuration = Configuration.Of(1, 2) };
            RaftCore core = new(new RaftOptions { Self = Self, Session = 1, QuiesceTicks = 20 }, restored, new SplittableRandom(5));
            Driver = new NodeDriver(new NodeDriverOptions { Self = Self, Session = 1, Host = Host }, core, this, this, this, this);
            Driver.Start();
        }

        public override NodeDriver Driver { get; }

        public void Receive(long round, bool quiesces = false, bool isCopy = false)
        {
            MessageHeader header = new(default, new NodeId(2), Self, new Term(1));
            Heartbeat heartbeat = new() { Header = header, Commit = default, Round = round, Quiesce = quiesces };
            Driver.Handle(new MessagesInput([heartbeat]) { AreUrgentCopies = isCopy });
        }

        public override void Persist(Ready ready) => Assert.Fail("The driver is never pumped.");

        public override void Apply(ReadOnlyMemory<Entry> entries) => Assert.Fail("The driver is never pumped.");

        public override void Send(Message message) => Assert.Fail("The driver is never pumped.");
    }
}
