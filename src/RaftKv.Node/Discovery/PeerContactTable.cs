namespace RaftKv.Node.Discovery;

/// <summary>
/// The addresses that a node knows. An address is forgotten after a while if discovery does not return it and no node at that address contacts this
/// node.
/// </summary>
internal sealed class PeerContactTable
{
    /// <summary>No real cluster has more addresses. Further ones are ignored, and no cluster is bootstrapped.</summary>
    public const int CountMax = 1024;

    /// <summary>How long discovery may omit an address before a bootstrap stops waiting for it.</summary>
    public const int RetentionTicks = 300;

    // Consecutive responses required before an address counts as translated. One lost probe must not make a replica advertise a load balancer.
    private const int NatSuccessStreakMin = 3;
    private const int NatFailureStreakMin = 2;

    private readonly SortedList<string, PeerContact> _contactsByAddress = new(StringComparer.Ordinal);

    public IList<PeerContact> All => _contactsByAddress.Values;

    public bool IsFull => _contactsByAddress.Count >= CountMax;

    /// <summary>When a new address was last added.</summary>
    public long LastAddedAtTick { get; private set; }

    public PeerContact? Find(string address) => _contactsByAddress.GetValueOrDefault(address);

    /// <summary>Records an address that is known first-hand: from discovery, or from the node at that address.</summary>
    public PeerContact? RecordSeen(string address, long nowTick)
    {
        PeerContact? contact = RecordMention(address, nowTick);
        contact?.LastSeenAtTick = nowTick;
        return contact;
    }

    /// <summary>
    /// Records an address that a configuration or another node has mentioned. Such addresses are not passed on, so that dead ones expire.
    /// </summary>
    public PeerContact? RecordMention(string address, long nowTick)
    {
        if (!_contactsByAddress.TryGetValue(address, out PeerContact? contact))
        {
            if (IsFull || address.Length == 0)
                return null;
            _contactsByAddress.Add(address, contact = new PeerContact(address));
            LastAddedAtTick = nowTick;
        }

        contact.MentionedAtTick = nowTick;
        return contact;
    }

    /// <summary>
    /// Records the address that a process advertises, and stops waiting for any unreachable address that the process advertised earlier.
    /// </summary>
    public PeerContact? RecordAdvertised(PeerReport report, long nowTick)
    {
        foreach (PeerContact formerContact in All.Where(
            entry => entry.AdvertiserRunId == report.RunId && entry.Address != report.Address && entry.FailureStreak > 0))
            formerContact.LastSeenAtTick = formerContact.DiscoveredAtTick;
        PeerContact? contact = RecordSeen(report.Address, nowTick);
        contact?.AdvertiserRunId = report.RunId;
        return contact;
    }

    /// <summary>Whether a probe has reached a process at the address that it advertises.</summary>
    public bool IsReachable(PeerReport report) => Find(report.Address)?.Response?.RunId == report.RunId;

    /// <summary>
    /// Detects address translation, such as a published port. Returns the run number of the process that responds at the contact's address but not at
    /// its own advertised address, or 0 if there is no such process.
    /// </summary>
    /// <remarks>
    /// A load balancer's address also differs from the advertised one. In that case the advertised address works, and the responding process changes.
    /// </remarks>
    public long FindRunIdBehindNat(PeerContact contact) =>
        contact is { Response: { } response, SuccessStreak: >= NatSuccessStreakMin, IsLoadBalanced: false }
            && Find(response.Address) is { } advertisedContact
        && (advertisedContact.Response is { } advertisedResponse
            ? advertisedResponse.RunId != response.RunId
            : advertisedContact.FailureStreak >= NatFailureStreakMin) ? response.RunId : 0;

    /// <summary>
    /// Returns the addresses that are known first-hand. This process's own address is omitted, because it may lead elsewhere from another machine.
    /// </summary>
    public string[] SeenAddresses(long nowTick, long ownRunId) =>
        [.. All.Where(contact => nowTick - contact.LastSeenAtTick < RetentionTicks && contact.Response?.RunId != ownRunId)
            .Select(static contact => contact.Address)];

    /// <summary>Forgets stale addresses, unless the last response from another address lists them.</summary>
    public void RemoveStale(long nowTick, int mentionLifetimeTicks)
    {
        PeerContact[] staleContacts =
            [.. All.Where(
                contact => !contact.IsProbing && nowTick - contact.LastSeenAtTick >= RetentionTicks
                    && nowTick - contact.MentionedAtTick >= mentionLifetimeTicks)];
        foreach (PeerContact contact in staleContacts)
        {
            if (!All.Any(other => other != contact && other.Response?.KnownAddresses.Contains(contact.Address) == true))
                _contactsByAddress.Remove(contact.Address);
        }
    }
}
