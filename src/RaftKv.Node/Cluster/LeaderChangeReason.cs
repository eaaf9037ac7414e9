namespace RaftKv.Node;

/// <summary>Why a leader leads no more, as one member saw it.</summary>
public enum LeaderChangeReason : byte
{
    /// <summary>This member has just started and knew no leader before.</summary>
    Started = 1,

    /// <summary>The leader's process is gone, or the leader sent no heartbeat for an election timeout.</summary>
    LeaderSilent,

    /// <summary>This member led, and a majority of the members answered no more.</summary>
    QuorumLost,

    /// <summary>This member led, and its disk finished nothing for an election timeout.</summary>
    DiskStuck,

    /// <summary>
    /// Another election began while the leader was there: it handed leadership over, because it was asked to or was stopped, or others had lost it.
    /// </summary>
    HandedOver,

    /// <summary>This member has stopped; its last change.</summary>
    MemberStopped,
}
