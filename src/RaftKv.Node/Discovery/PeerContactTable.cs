namespace RaftKv.Node.Discovery;

/// <summary>
/// The addresses that a node knows. An address is forgotten after a while if discovery does not return it and no node at that address contacts this
/// node.
/// </summary>
internal sealed class PeerContactTable
{
    /// <summary>No real cluster has more addresses. Further ones are ignored, and no cluster is bootstrapped.</summary>
    public const int AddressCountMax = 1024;

    /// <summary>How long discovery may omit an address before a bootstrap stops waiting for it.</summary>
    public const int AddressRetentionTicks = 300;

    // Consecutive responses required before an address counts as translated. One lost probe must not make a replica advertise a load balancer.
    private const int NatSuccessStreakMin = 3;
    private const int NatFailureStreakMin = 2;

    private readonly SortedList<string, PeerContact> _contactsByAddress = new(StringComparer.Ordinal);

    public IList<PeerContact> All => _contactsByAddress.Values;

    public bool IsFull => _contactsByAddress.Count >= AddressCountMax;

    /// <summary>When a new address was last added.</summary>
    public long LastAddedAtTick { get; private set; }

    public PeerContact? Find(string address) => _contactsByAddress.GetValueOrDefault(address);

    /// <summary>Records an address that is known first-hand: from discovery, or from the node at that address.</summary>
    public PeerContact? RecordFirstHandAddress(string address, long nowTick)
    {
        PeerContact? contact = RecordSecondHandAddress(address, nowTick);
        contact?.LastSeenAtTick = nowTick;
        return contact;
    }

    /// <summary>
    /// Records an address that a configuration or another node has mentioned. Such addresses are not passed on, so that dead ones expire.
    /// </summary>
    public PeerContact? RecordSecondHandAddress(string address, long nowTick)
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
    public PeerContact? RecordAdvertisedAddress(PeerDiscoveryReport report, long nowTick)
    {
        foreach (PeerContact formerContact in All.Where(
            entry => entry.AdvertiserRunId == report.ProcessRunId && entry.Address != report.AdvertisedAddress && entry.ProbeFailureStreak > 0))
            formerContact.LastSeenAtTick = formerContact.DiscoveredAtTick;
        PeerContact? contact = RecordFirstHandAddress(report.AdvertisedAddress, nowTick);
        contact?.AdvertiserRunId = report.ProcessRunId;
        return contact;
    }

    /// <summary>Whether a probe has reached a process at the address that it advertises.</summary>
    public bool IsAdvertisedAddressReachable(PeerDiscoveryReport report) =>
        Find(report.AdvertisedAddress)?.LastProbeResponse?.ProcessRunId == report.ProcessRunId;

    /// <summary>
    /// Detects address translation, such as a published port. Returns the run number of the process that responds at the contact's address but not at
    /// its own advertised address, or 0 if there is no such process.
    /// </summary>
    /// <remarks>
    /// A load balancer's address also differs from the advertised one. In that case the advertised address works, and the responding process changes.
    /// </remarks>
    public long FindRunIdBehindNat(PeerContact contact) =>
        contact is { LastProbeResponse: { } response, ProbeSuccessStreak: >= NatSuccessStreakMin, IsLoadBalanced: false }
            && Find(response.AdvertisedAddress) is { } advertisedContact
        && (advertisedContact.LastProbeResponse is { } advertisedResponse
            ? advertisedResponse.ProcessRunId != response.ProcessRunId
            : advertisedContact.ProbeFailureStreak >= NatFailureStreakMin) ? response.ProcessRunId : 0;

    /// <summary>
    /// Returns the addresses that are known first-hand. This process's own address is omitted, because it may lead elsewhere from another machine.
    /// </summary>
    public string[] FirstHandAddresses(long nowTick, long ownProcessRunId) =>
        [.. All.Where(
            contact => nowTick - contact.LastSeenAtTick < AddressRetentionTicks && contact.LastProbeResponse?.ProcessRunId != ownProcessRunId)
            .Select(static contact => contact.Address)];

    /// <summary>Forgets stale addresses, unless the last response from another address lists them.</summary>
    public void RemoveStale(long nowTick, int mentionLifetimeTicks)
    {
        PeerContact[] staleContacts =
            [.. All.Where(
                contact => !contact.IsProbeInFlight && nowTick - contact.LastSeenAtTick >= AddressRetentionTicks
                    && nowTick - contact.MentionedAtTick >= mentionLifetimeTicks)];
        foreach (PeerContact contact in staleContacts)
        {
            if (!All.Any(other => other != contact && other.LastProbeResponse?.KnownAddresses.Contains(contact.Address) == true))
                _contactsByAddress.Remove(contact.Address);
        }
    }
}
