namespace RaftKv.Node.Discovery;

/// <summary>The addresses that a node knows. One that nobody shows and at which nobody speaks is forgotten after a while.</summary>
internal sealed class Contacts
{
    /// <summary>More addresses than this are no cluster's: they are left out, and nothing is founded.</summary>
    public const int CountMax = 1024;

    /// <summary>How long discovery may leave an address out before a founding no longer waits for it.</summary>
    public const int MemoryTicks = 300;

    // One lost probe must not make a replica advertise the address of a load balancer.
    private const int StreakMin = 3;
    private const int FailuresMin = 2;

    private readonly SortedList<string, Contact> _all = new(StringComparer.Ordinal);

    public IList<Contact> All => _all.Values;

    public bool IsFull => _all.Count >= CountMax;

    /// <summary>When an address was last new.</summary>
    public long GrownAt { get; private set; }

    public Contact? Find(string address) => _all.GetValueOrDefault(address);

    /// <summary>An address is known at first hand.</summary>
    public Contact? Know(string address, long now)
    {
        Contact? contact = Name(address, now);
        contact?.KnownAt = now;
        return contact;
    }

    /// <summary>An address is known by another's word. It is not passed on, so that dead ones die out.</summary>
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

    /// <summary>A process advertises an address. One that it advertised before and that leads nowhere is no longer waited for.</summary>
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

    /// <summary>The process that responds at a contact but not at the address that it advertises, as behind a published port; else 0.</summary>
    /// <remarks>A load balancer's address differs from the advertised one too. There the advertised one works, and the process changes.</remarks>
    public long TranslatedRun(Contact contact) =>
        contact is { Answer: { } answer, Streak: >= StreakMin, IsShared: false } && Find(answer.Address) is { } advertised
        && (advertised.Answer is { } other ? other.Run != answer.Run : advertised.Failures >= FailuresMin) ? answer.Run : 0;

    /// <summary>The addresses that are known at first hand, except this process's own: on another machine they may lead anywhere.</summary>
    public string[] Known(long now, long run) =>
        [.. All.Where(contact => now - contact.KnownAt < MemoryTicks && contact.Answer?.Run != run).Select(static contact => contact.Address)];

    /// <summary>Forgets what is old, unless the last answer of another address names it.</summary>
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
