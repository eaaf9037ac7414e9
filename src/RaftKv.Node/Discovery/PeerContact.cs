using RaftKv.Raft;

namespace RaftKv.Node.Discovery;

/// <summary>An address that may have a replica, and the results of probing it. Times are in ticks.</summary>
internal sealed class PeerContact(string address)
{
    /// <summary>A tick so far in the past that every timeout has expired.</summary>
    public const long DistantPastTick = int.MinValue;

    private long _responderRunId;
    private long _previousResponderRunId;

    public string Address { get; } = address;

    /// <summary>
    /// When discovery last returned this address, or <see cref="DistantPastTick"/> if the last complete discovery result omitted it.
    /// </summary>
    public long DiscoveredAtTick { get; set; } = DistantPastTick;

    /// <summary>The node that a discovered replica has reported to be at this address, and when.</summary>
    public (NodeId Node, long At) ReportedNode { get; set; } = (NodeId.None, DistantPastTick);

    /// <summary>The process that last advertised this address as its own.</summary>
    public long AdvertiserRunId { get; set; }

    /// <summary>Whether this node's own discovery led to the node that sent <see cref="LastProbeResponse"/>.</summary>
    public bool IsFoundByOwnDiscovery { get; set; }

    /// <summary>How many probes in a row one process has answered here.</summary>
    public int ProbeSuccessStreak { get; private set; }

    /// <summary>How many probes in a row have failed.</summary>
    public int ProbeFailureStreak { get; private set; }

    /// <summary>Whether different processes take turns responding here, as behind a load balancer.</summary>
    public bool IsLoadBalanced { get; private set; }

    /// <summary>When discovery last returned this address, or a node there last made contact.</summary>
    public long LastSeenAtTick { get; set; } = DistantPastTick;

    /// <summary>When a configuration or another node last mentioned this address.</summary>
    public long MentionedAtTick { get; set; } = DistantPastTick;

    public long ProbedAtTick { get; set; } = DistantPastTick;

    public bool IsProbeInFlight { get; set; }

    /// <summary>Whether to probe without delay, because one side's state has changed.</summary>
    public bool IsProbeDue { get; set; }

    /// <summary>How many times this node had bound itself to a proposal when it sent the last probe.</summary>
    public int BindingCountAtProbe { get; set; }

    /// <summary>
    /// How many times this node had bound itself to a proposal when it sent the probe that <see cref="LastProbeResponse"/> responds to.
    /// </summary>
    public int BindingCountAtResponse { get; set; }

    /// <summary>The response to the last completed probe, or null if it failed.</summary>
    public PeerDiscoveryReport? LastProbeResponse { get; set; }

    /// <summary>Why there is no response.</summary>
    public string ProbeFailureReason { get; set; } = "no response yet";

    public void RecordResponse(PeerDiscoveryReport response)
    {
        if (response.ProcessRunId != _responderRunId)
            (IsLoadBalanced, _previousResponderRunId, _responderRunId, ProbeSuccessStreak) =
                (IsLoadBalanced || response.ProcessRunId == _previousResponderRunId, _responderRunId, response.ProcessRunId, 0);
        (IsProbeInFlight, LastProbeResponse, BindingCountAtResponse, ProbeFailureStreak) = (false, response, BindingCountAtProbe, 0);
        ProbeSuccessStreak++;
    }

    public void RecordFailure(string reason)
    {
        (IsProbeInFlight, LastProbeResponse, ProbeFailureReason, ProbeSuccessStreak) = (false, null, reason.TrimEnd('.'), 0);
        ProbeFailureStreak++;
    }

    /// <summary>Forgets the results of earlier probes and look-ups.</summary>
    public void Reset() =>
        (LastProbeResponse, ProbedAtTick, ProbeSuccessStreak, ProbeFailureStreak, DiscoveredAtTick, ReportedNode) =
            (null, DistantPastTick, 0, 0, DistantPastTick, (NodeId.None, DistantPastTick));
}
