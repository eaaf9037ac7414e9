namespace RaftKv.Node.Transport;

/// <summary>What is known about a peer of a custom transport from its greetings, that is, its hellos and welcomes. Thread-safe.</summary>
internal sealed class DatagramPeer(StampClock stamps, ListeningClock listeningClock, TimeSpan electionTimeout)
{
    // A peer that is reachable for this many rounds of hellos without greeting has a transport that drops datagrams.
    private const int UngreetedRoundsMax = 3;

    // Lost datagrams must not lift a rejection. It still ends eventually, because the peer may have been replaced by a member that never greets.
    private const int UngreetedRoundsMaxIfRejected = 100;

    // Allows for the 20% by which clocks may differ with lease reads.
    private readonly TimeSpan _leaseConfirmationLifetime = electionTimeout * 0.8;
    private readonly Lock _lock = new();
    private volatile string? _rejection;
    private volatile bool _isHelloDue = true;
    private long? _lastHelloSentAt;
    private TimeSpan? _lastAcceptedAt;
    private long? _lastGreetedAt;
    private long _latestPeerStamp;
    private int _ungreetedRounds;
    private bool _hasSentInRound;
    private long? _leaseReadsConfirmedAt;
    private long? _leaseReadsConfirmedSince;

    /// <summary>Why the peer is rejected, or null.</summary>
    public string? Rejection => _rejection;

    /// <summary>Whether the peer is new, and has not been sent a hello yet.</summary>
    public bool IsHelloDue { get => _isHelloDue; set => _isHelloDue = value; }

    /// <summary>Whether this process has missed rounds of hellos, so that the peer may regard it as silent.</summary>
    public bool IsHelloOverdue
    {
        get
        {
            lock (_lock)
                return _lastHelloSentAt is not null && !stamps.IsWithin(_lastHelloSentAt, electionTimeout * 0.75);
        }
    }

    /// <summary>Whether the peer is reachable but does not greet, because the transport does not deliver datagrams.</summary>
    public bool DropsDatagrams => Volatile.Read(ref _ungreetedRounds) >= (_rejection is null ? UngreetedRoundsMax : UngreetedRoundsMaxIfRejected);

    /// <summary>Whether the peer has not greeted for so long that the transport drops all datagrams, and not only some.</summary>
    public bool IgnoresRequests
    {
        get
        {
            lock (_lock)
                return DropsDatagrams && !stamps.IsWithin(_lastGreetedAt, 10 * electionTimeout);
        }
    }

    /// <summary>The peer's latest stamp, or null if the peer is rejected or has not greeted for an election timeout.</summary>
    public long? RecentStamp
    {
        get
        {
            lock (_lock)
                return _rejection is null && stamps.IsWithin(_lastGreetedAt, electionTimeout) ? _latestPeerStamp : null;
        }
    }

    /// <summary>Whether nothing was accepted from the peer for an election timeout. Another process may have taken its place since.</summary>
    public bool IsSilent
    {
        get
        {
            lock (_lock)
                return !listeningClock.IsWithin(_lastAcceptedAt, electionTimeout);
        }
    }

    /// <summary>Whether a message that arrives now comes from a process that has <c>LeaseReads</c> on.</summary>
    /// <remarks>
    /// A member that turns the setting off stays stopped for an election timeout, so its last confirmation expires before it sends again. After a
    /// gap in the confirmations, messages of such a process may still be in flight, until they are too old to renew a lease.
    /// </remarks>
    public bool HasLeaseReads
    {
        get
        {
            lock (_lock)
            {
                return stamps.IsWithin(_leaseReadsConfirmedAt, _leaseConfirmationLifetime)
                    && !stamps.IsWithin(_leaseReadsConfirmedSince, electionTimeout);
            }
        }
    }

    public void OnHelloSent()
    {
        lock (_lock)
            _lastHelloSentAt = stamps.Now;
    }

    /// <summary>Records a hello or a welcome.</summary>
    /// <param name="peerStamp">The stamp that the peer issued.</param>
    /// <param name="rejection">Why the peer is rejected, or null.</param>
    public void OnGreeting(long peerStamp, string? rejection)
    {
        lock (_lock)
        {
            (_latestPeerStamp, _ungreetedRounds, _hasSentInRound, _rejection) = (peerStamp, 0, false, rejection);
            _lastGreetedAt = stamps.Now;
            _lastAcceptedAt = listeningClock.Now;
        }
    }

    /// <summary>Records that the peer had <c>LeaseReads</c> on when it received the hello with a given stamp.</summary>
    public void ConfirmLeaseReads(long helloStamp)
    {
        lock (_lock)
        {
            if (!stamps.IsWithin(helloStamp, _leaseConfirmationLifetime))
                return;
            if (!stamps.IsWithin(_leaseReadsConfirmedAt, _leaseConfirmationLifetime))
                (_leaseReadsConfirmedSince, _leaseReadsConfirmedAt) = (stamps.Now, helloStamp);
            else if (unchecked(helloStamp - _leaseReadsConfirmedAt) > 0)
                _leaseReadsConfirmedAt = helloStamp;
        }
    }

    /// <summary>Decides whether to accept something other than a greeting.</summary>
    /// <param name="hasClusterIdentity">Whether this member could recognize another cluster. If not, it has no reason to wait for a greeting.</param>
    /// <param name="shouldSendHello">True at most once in a round, if the peer is expected to greet first.</param>
    public bool Accept(Func<bool> hasClusterIdentity, out bool shouldSendHello)
    {
        bool needsGreeting = IsSilent && !DropsDatagrams && hasClusterIdentity();
        lock (_lock)
        {
            shouldSendHello = needsGreeting && !_hasSentInRound;
            _hasSentInRound = true;
            if (needsGreeting || _rejection is not null)
                return false;
            _lastAcceptedAt = listeningClock.Now;
            return true;
        }
    }

    /// <summary>Called before each round of hellos.</summary>
    /// <param name="isConnected">Whether the transport reports a connection to the peer.</param>
    public void EndRound(bool isConnected)
    {
        lock (_lock)
        {
            // Followers rarely send to each other. Without the transport's report, their first messages would be dropped during a failover.
            if (!DropsDatagrams && (_hasSentInRound || (isConnected && _lastGreetedAt is null)))
                _ungreetedRounds++;
            _hasSentInRound = false;
            if (DropsDatagrams)
                _rejection = null;
        }
    }
}
