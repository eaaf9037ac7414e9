namespace RaftKv.Node.Discovery;

/// <summary>
/// The addresses that a node knows. An address is forgotten after a while if discovery does not return it and no node at that address contacts this
/// node.
/// </summary>
internal sealed class Contacts
{
    /// <summary>No real cluster has more addresses. Further ones are ignored, and no cluster is bootstrapped.</summary>
    public const int CountMax = 1024;

    /// <summary>How long discovery may omit an address before a bootstrap stops waiting for it.</summary>
    public const int MemoryTicks = 300;

    // Consecutive responses required before an address counts as translated. One lost probe must not make a replica advertise a load balancer.
    private const int StreakMin = 3;
    private const int FailuresMin = 2;

    private readonly SortedList<string, Contact> _all = new(StringComparer.Ordinal);

    public IList<Contact> All => _all.Values;

    public bool IsFull => _all.Count >= CountMax;

    /// <summary>When a new address was last added.</summary>
    public long GrownAt { get; private set; }

    public Contact? Find(string address) => _all.GetValueOrDefault(address);

    /// <summary>Records an address that is known first-hand: from discovery, or from the node at that address.</summary>
    public Contact? Know(string address, long now)
    {
        Contact? contact = Name(address, now);
        contact?.KnownAt = now;
        return contact;
    }

    /// <summary>
    /// Records an address that a configuration or another node has mentioned. Such addresses are not passed on, so that dead ones expire.
    /// </summary>
    public Contact? Name(string address, long now)
    {
        if (!_all.TryGetValue(address, out Contact? contact))
        {
            if (IsFull || address.Length == 0)
                return null;
            _all.Add(address, contact = new Contact(address));
            GrownAt = now;
        }

        contact.NamedAt = now;
        return contact;
    }

    /// <summary>
    /// Records the address that a process advertises, and stops waiting for any unreachable address that the process advertised earlier.
    /// </summary>
    public Contact? Advertise(PeerReport report, long now)
    {
        foreach (Contact former in All.Where(one => one.AdvertisedBy == report.Run && one.Address != report.Address && one.Failures > 0))
            former.KnownAt = former.ShownAt;
        Contact? contact = Know(report.Address, now);
        contact?.AdvertisedBy = report.Run;
        return contact;
    }

    /// <summary>Whether a probe has reached a process at the address that it advertises.</summary>
    public bool Reaches(PeerReport report) => Find(report.Address)?.Answer?.Run == report.Run;

    /// <summary>
    /// Detects address translation, such as a published port. Returns the run number of the process that responds at the contact's address but not at
    /// its own advertised address, or 0 if there is no such process.
    /// </summary>
    /// <remarks>
    /// A load balancer's address also differs from the advertised one. In that case the advertised address works, and the responding process changes.
    /// </remarks>
    public long TranslatedRun(Contact contact) =>
        contact is { Answer: { } answer, Streak: >= StreakMin, IsShared: false } && Find(answer.Address) is { } advertised
        && (advertised.Answer is { } other ? other.Run != answer.Run : advertised.Failures >= FailuresMin) ? answer.Run : 0;

    /// <summary>
    /// Returns the addresses that are known first-hand. This process's own address is omitted, because it may lead elsewhere from another machine.
    /// </summary>
    public string[] Known(long now, long run) =>
        [.. All.Where(contact => now - contact.KnownAt < MemoryTicks && contact.Answer?.Run != run).Select(static contact => contact.Address)];

    /// <summary>Forgets stale addresses, unless the last response from another address lists them.</summary>
    public void Forget(long now, int namedTicks)
    {
        Contact[] old = [.. All.Where(contact => !contact.IsAsked && now - contact.KnownAt >= MemoryTicks && now - contact.NamedAt >= namedTicks)];
        foreach (Contact contact in old)
        {
            if (!All.Any(other => other != contact && other.Answer?.Known.Contains(contact.Address) == true))
                _all.Remove(contact.Address);
        }
    }
}
