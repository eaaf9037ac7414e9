using RaftKv.Raft;

namespace RaftKv.Node.Discovery;

/// <summary>An address at which there may be a replica, and what came of asking there. Times are ticks.</summary>
internal sealed class Contact(string address)
{
    /// <summary>Longer ago than anything counts.</summary>
    public const long Never = int.MinValue;

    private long _run;
    private long _formerRun;

    public string Address { get; } = address;

    /// <summary>When discovery showed it; <see cref="Never"/> when its last complete response did not.</summary>
    public long ShownAt { get; set; } = Never;

    /// <summary>Which node was said to be here by one that discovery leads to, and when.</summary>
    public (NodeId Node, long At) Referral { get; set; } = (NodeId.None, Never);

    /// <summary>The process that last advertised this address as its own.</summary>
    public long AdvertisedBy { get; set; }

    /// <summary>Whether discovery led to the node that gave <see cref="Answer"/>.</summary>
    public bool IsDiscovered { get; set; }

    /// <summary>How many probes in a row one process has answered here.</summary>
    public int Streak { get; private set; }

    /// <summary>How many probes in a row have failed.</summary>
    public int Failures { get; private set; }

    /// <summary>Whether processes take turns in responding here, as behind a load balancer.</summary>
    public bool IsShared { get; private set; }

    /// <summary>When discovery last showed it, or a node there last spoke.</summary>
    public long KnownAt { get; set; } = Never;

    /// <summary>When a list of members, or another node, last named it.</summary>
    public long NamedAt { get; set; } = Never;

    public long AskedAt { get; set; } = Never;

    public bool IsAsked { get; set; }

    /// <summary>Whether it is to be asked without a pause, for one side has news.</summary>
    public bool IsDue { get; set; }

    /// <summary>How often this node had bound itself when it last asked.</summary>
    public int AskedBindings { get; set; }

    /// <summary>The same, of the question that <see cref="Answer"/> answers.</summary>
    public int AnsweredBindings { get; set; }

    /// <summary>The answer to the last question that has ended; null when there was none.</summary>
    public PeerReport? Answer { get; set; }

    /// <summary>Why there is no answer, in words.</summary>
    public string Failure { get; set; } = "no response yet";

    public void Answered(PeerReport answer)
    {
        if (answer.Run != _run)
            (IsShared, _formerRun, _run, Streak) = (IsShared || answer.Run == _formerRun, _run, answer.Run, 0);
        (IsAsked, Answer, AnsweredBindings, Failures) = (false, answer, AskedBindings, 0);
        Streak++;
    }

    public void Failed(string reason)
    {
        (IsAsked, Answer, Failure, Streak) = (false, null, reason.TrimEnd('.'), 0);
        Failures++;
    }

    /// <summary>Forgets the results of earlier probes and look-ups.</summary>
    public void Reset() => (Answer, AskedAt, Streak, Failures, ShownAt, Referral) = (null, Never, 0, 0, Never, (NodeId.None, Never));
}
