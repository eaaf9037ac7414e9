using RaftKv.Node.Persistence;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="IMachineReceiver.Install"/>: the state machine must report the snapshot's position.</summary>
public sealed class InstalledPositionTests
{
    private static readonly LogPosition Existing = new(new Term(1), new LogIndex(2));

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_snapshot_with_an_outdated_position_stops_its_receiver_at_each_start_until_the_sender_is_corrected()
    {
        await using TestCluster cluster = new(1) { Travels = true };
        await ExistingList.StartAsync(cluster, 1, directory => ExistingList.Place(directory, Existing));
        await Until.Bootstrapped(cluster[1]);
        TravellingList sender = (TravellingList)cluster.Machine(1);
        sender.ClaimedPosition = (await cluster[1].ProposeAsync(new byte[] { 3 }, Token)).Position;
        LogPosition actual = (await cluster[1].ProposeAsync(new byte[] { 4 }, Token)).Position;

        // The first transfer is a catch-up, and the second is the rebuild of an untrusted state.
        for (int start = 0; start < 2; start++)
        {
            await cluster.StartJoiningAsync(2, through: 1);
            await Until.True(() => cluster[2].Status is { StopReason: not null } or { IsReady: true }, "the joiner stops or serves");
            Assert.Equal(4, cluster.Machine(2).Count);
            RaftKvException reason = Assert.IsType<RaftKvException>(cluster[2].Status.StopReason);
            Assert.Equal(RaftKvError.Faulted, reason.Error);
            Assert.Contains($"from member 1 with the position {sender.ClaimedPosition}", reason.Message, StringComparison.Ordinal);
            Assert.Contains($"Applied = {actual}", reason.Message, StringComparison.Ordinal);
            await cluster.StopAsync(2);
        }

        sender.ClaimedPosition = null;
        await cluster.StartJoiningAsync(2, through: 1);
        Assert.Equal([1, 2, 3, 4], await ExistingList.ReadThroughAsync(cluster, 2, last: 4));
    }

    [Fact]
    public async Task A_new_witness_is_not_stopped_for_the_state_that_it_fetches()
    {
        await using TestCluster cluster = new(2) { Travels = true, StopTimeout = TimeSpan.FromMilliseconds(200) };
        for (long member = 1; member <= 2; member++)
            await ExistingList.StartAsync(cluster, member, directory => ExistingList.Place(directory, Existing));
        await Task.WhenAll(cluster.Nodes.Select(Until.Bootstrapped));
        await cluster[1].Members.ChangeAsync(MembershipChange.AddWitness(new NodeId(3), cluster.AddressOf(3)), Token);
        LogPosition outdated = (await cluster[1].ProposeAsync(new byte[] { 3 }, Token)).Position;
        LogPosition last = (await cluster[1].ProposeAsync(new byte[] { 4 }, Token)).Position;
        for (long member = 1; member <= 2; member++)
        {
            await ExistingList.ReadThroughAsync(cluster, member, last: 4);
            ((TravellingList)cluster.Machine(member)).ClaimedPosition = outdated;
        }

        await cluster.StartJoiningAsync(3);
        await Until.True(() => cluster[3].Status is var status && (status.Applied >= last.Index || status.StopReason is not null), "it catches up");

        Assert.Null(cluster[3].Status.StopReason);
    }

    [Theory]
    [InlineData(10, false)]
    [InlineData(11, true)]
    public void After_a_crash_before_the_check_a_state_beyond_its_snapshot_is_rebuilt(long applied, bool isRebuilt)
    {
        using TemporaryFolder folder = new();
        using IStorageDirectory directory = OsDirectory.Open(folder.Path);
        using WriteAheadLog log = WriteAheadLog.Open(directory, new WalOptions());
        Configuration members = new([new NodeId(1), new NodeId(2)]);
        new EntryStore(log, default, members).Replacement.Begin(new LogPosition(new Term(1), new LogIndex(10)), members);

        EntryStore restarted = new(log, default, members);
        LogPosition state = new(new Term(1), new LogIndex(applied));

        Assert.False(restarted.PrepareStart(new NodeId(1), state, state, supportsSnapshots: true).IsRefusal);
        Assert.Equal(isRebuilt, restarted.Replacement.IsDistrusted);
    }
}
