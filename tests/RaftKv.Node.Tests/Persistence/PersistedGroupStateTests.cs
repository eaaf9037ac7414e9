using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Persistence;

/// <summary>Source: <see cref="PersistedGroupState"/>.</summary>
public sealed class PersistedGroupStateTests
{
    private const int DamageBytes = 17;

    private static readonly PersistedGroupState State = new(
        new HardState(new Term(7), new NodeId(2), new LogIndex(40)),
        new LogPosition(new Term(6), new LogIndex(30)),
        Configuration.Of(1, 2, 3))
    {
        ConfigurationIndexes = [new LogIndex(33), new LogIndex(35)],
        LogIncarnationEpoch = 0x1122334455667788,
        MovedToWalGroupId = 99,
        MayHaveLostData = true,
        NeedsStateRebuild = true,
        RebuildsSinceLastMatch = 3,
    };

    [Fact]
    public void A_state_round_trips()
    {
        for (int flags = 0; flags < 16; flags++)
        {
            PersistedGroupState state = State with
            {
                MayHaveLostData = (flags & 1) != 0,
                NeedsStateRebuild = (flags & 2) != 0,
                RebuildsSinceLastMatch = flags >> 2,
            };
            Check(state, PersistedGroupState.Decode(state.Encode()));
        }
    }

    [Fact]
    public void A_state_of_the_previous_version_is_decoded()
    {
        byte[] bytes = State.Encode();
        byte[] before = [2, .. bytes.AsSpan(1 + DamageBytes)];
        Check(State with
        {
            LogIncarnationEpoch = 0,
            MovedToWalGroupId = 0,
            MayHaveLostData = false,
            NeedsStateRebuild = false,
            RebuildsSinceLastMatch = 0,
        }, PersistedGroupState.Decode(before));
    }

    [Fact]
    public void Malformed_bytes_are_rejected_without_an_exception()
    {
        byte[] bytes = State.Encode();
        for (int length = 0; length < bytes.Length; length++)
            Assert.Null(PersistedGroupState.Decode(bytes.AsSpan(0, length)));
        bytes[1] = 16;
        Assert.Null(PersistedGroupState.Decode(bytes));
        bytes[1] = 0;
        bytes[0]++;
        Assert.Null(PersistedGroupState.Decode(bytes));
    }

    private static void Check(PersistedGroupState expected, PersistedGroupState? read)
    {
        Assert.NotNull(read);
        Assert.Equal(expected.ConfigurationIndexes, read.ConfigurationIndexes);
        Assert.Equal(expected, read with { ConfigurationIndexes = expected.ConfigurationIndexes });
    }
}
