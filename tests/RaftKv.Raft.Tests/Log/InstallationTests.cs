using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Tests.Log;

/// <summary>Tests the installation of a snapshot while entries and responses are still pending (Raft 7).</summary>
public sealed class InstallationTests
{
    private static readonly Configuration Group = Configuration.Of(1, 2, 3);
    private static readonly MessageHeader Header = new(default, new NodeId(1), new NodeId(2), new Term(1));

    [Fact]
    public void Unwritten_entries_after_an_installed_snapshot_are_persisted_before_they_are_acknowledged()
    {
        RaftCore core = new(new RaftOptions { Self = new NodeId(2), Audit = true }, new RaftRestore { Configuration = Group }, new(1));
        Assert.Equal(ReceiveStatus.Accepted, core.Receive(Entries(1, 2, 3)));
        LogPosition position = new(new Term(1), new LogIndex(2));
        Assert.True(core.ShouldInstallSnapshot(position));
        // None of the entries is durable, so the log on disk restarts after the snapshot's position.
        core.SnapshotInstalled(position, Group);
        Ready ready = core.TakeReady();
        Assert.Equal(3, Acknowledged(ready.SendAfterPersist));
        Assert.Equal(0, Acknowledged(ready.SendNow));
        Assert.NotNull(ready.Persist);
        Assert.Equal(new LogIndex(3), Assert.Single(ready.Persist.Entries.ToArray()).Index);
        core.Persisted(ready.Number);
        Assert.Equal(new LogIndex(3), core.Status.Durable);
        Assert.Equal(ReceiveStatus.Accepted, core.Receive(Entries(4)));
        Assert.Equal(new LogIndex(4), Assert.Single(core.TakeReady().Persist!.Entries.ToArray()).Index);
    }

    [Fact]
    public void A_witness_skips_the_snapshot_data_only_if_its_role_is_committed()
    {
        Configuration group = Configuration.Of(1, 3);
        RaftCore core = new(new RaftOptions { Self = new NodeId(2) }, new RaftRestore { Configuration = group }, new(1));
        Entry change = new(
            new LogPosition(new Term(1), new LogIndex(5)),
            EntryKind.Configuration,
            ConfigurationCodec.Encode(Configuration.Parse("voters=(1 2 3) witnesses=(2)")));
        core.Receive(Entries(1, 2, 3, 4));
        core.Receive(new AppendRequest
        {
            Header = Header,
            Previous = new LogPosition(new Term(1), new LogIndex(4)),
            Commit = new LogIndex(2),
            Entries = new[] { change },
        });
        Assert.True(core.Status.Configuration.IsWitness(new NodeId(2)));
        core.TakeReady();
        // The leader received no response, and has compacted its log.
        core.Receive(new SnapshotOffer { Header = Header, AtLeast = new LogPosition(new Term(1), new LogIndex(3)), Configuration = group });
        Assert.False(Assert.Single(core.TakeReady().Snapshots.ToArray()).WithoutState);
    }

    [Fact]
    public void During_an_installation_only_the_current_leader_gets_a_response_and_nothing_is_committed()
    {
        RaftCore core = new(new RaftOptions { Self = new NodeId(2) }, new RaftRestore { Configuration = Group }, new(1));
        core.Receive(Entries(1, 2, 3));
        static Heartbeat Beat(long from, long term) =>
            new() { Header = new(default, new NodeId(from), new NodeId(2), new Term(term)), Round = 7, Commit = new LogIndex(2) };
        // The term is not durable yet.
        Assert.Null(core.RespondWhileInstalling(Beat(from: 1, term: 1)));
        core.Persisted(core.TakeReady().Number);

        HeartbeatResponse? response = core.RespondWhileInstalling(Beat(from: 1, term: 1));

        Assert.Equal((new NodeId(1), new Term(1), 7L), (response?.To, response?.Term, response?.Round));
        Assert.Null(core.RespondWhileInstalling(Beat(from: 3, term: 1)));
        Assert.Null(core.RespondWhileInstalling(Beat(from: 1, term: 2)));
        Assert.Equal((new Term(1), LogIndex.Zero, false), (core.Term, core.Commit, core.HasReady));
    }

    private static long Acknowledged(ReadOnlyMemory<Message> messages) =>
        messages.ToArray().OfType<AppendResponse>().Select(response => response.Match.Value).DefaultIfEmpty().Max();

    private static AppendRequest Entries(params long[] indexes) => new()
    {
        Header = Header,
        Previous = new LogPosition(new Term(indexes[0] > 1 ? 1 : 0), new LogIndex(indexes[0] - 1)),
        Commit = LogIndex.Zero,
        Entries = Array.ConvertAll(indexes, index =>
            new Entry(new LogPosition(new Term(1), new LogIndex(index)), EntryKind.Command, new byte[] { 1 })),
    };
}
