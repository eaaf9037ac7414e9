namespace RaftKv.Testing.Stores;

/// <summary>What happens to the cluster of a <see cref="SlowLeaderStory"/>.</summary>
internal enum SlowLeaderPlot
{
    // The other voters do better, so they must serve.
    UplinkOf20Kilobytes,
    UplinkOf1MegabitWithLargeValues,
    UplinkOf1MegabitWithSmallValues,
    LateMainConnections,
    LateResponses,
    NarrowDownlink,
    NarrowSeparateLinks,
    FiveVoters,
    ManyGroups,
    Witness,
    NarrowSuccessor,
    NarrowMemberIsElected,

    // No quorum does better, so the leader must stay.
    AllUplinksOf1Megabit,
    OverloadOnEqualLinks,
    DistantFollower,
    SlowApply,
    SnapshotTransfer,
    FollowerWithHangingDisk,
    OverloadWithWitness,

    // The witness takes the follower's place in the commits, so only the leader has them all.
    WitnessAndNarrowSeparateLinks,

    // An upload fills the uplink of whichever member leads, so a successor must stay unless its own link narrows.
    UploadFollowsLeader,
    LateUploadFollowsLeader,
    UploadingSuccessorNarrows,
}
