namespace RaftKv.Storage.Wal;

/// <summary>Collects damage in log order, with the losses that later records reveal.</summary>
internal sealed class WalDamageCollector
{
    private readonly List<DamageFinding> _findings = [];

    public bool IsEmpty => _findings.Count == 0;

    /// <summary>How many findings there are.</summary>
    public int Count => _findings.Count;

    /// <summary>Whether any finding at or after the given index may have destroyed records that are not identified yet.</summary>
    public bool HasUnknownLossFrom(int firstFindingIndex) => _findings.FindIndex(firstFindingIndex, finding => !finding.Damage.LossIsKnown) >= 0;

    /// <summary>Whether a group's last state is lost.</summary>
    public bool HasLostState(long groupId) => _findings.Exists(finding => finding.Losses.Exists(loss => loss.Group == groupId && loss.State));

    public void Add(WalDamageKind kind, string file, long offset, long bytes, string description, bool lossIsKnown) =>
        _findings.Add(new DamageFinding(new WalDamage(kind, file, offset, bytes, description, [], lossIsKnown)));

    /// <summary>Attributes lost entries to the latest finding.</summary>
    public void RecordLostEntries(long groupId, long firstIndex, long lastIndex)
    {
        if (!IsEmpty && firstIndex <= lastIndex)
            _findings[^1].Losses.Add(new WalLoss(groupId, firstIndex, lastIndex, false));
    }

    /// <summary>Attributes a lost state to the latest finding.</summary>
    public void RecordLostState(long groupId)
    {
        if (!IsEmpty)
            _findings[^1].Losses.Add(new WalLoss(groupId, 1, 0, true));
    }

    /// <summary>Removes an entry from the losses, because a later record repaired it.</summary>
    public void MarkEntryRepaired(long groupId, long index)
    {
        foreach (DamageFinding finding in _findings)
        {
            int lossIndex = finding.Losses.FindIndex(loss => loss.Group == groupId && loss.FirstIndex <= index && index <= loss.LastIndex);
            if (lossIndex < 0)
                continue;
            WalLoss loss = finding.Losses[lossIndex];
            finding.Losses.RemoveAt(lossIndex);
            if (index < loss.LastIndex)
                finding.Losses.Insert(lossIndex, loss with { FirstIndex = index + 1 });
            if (loss.FirstIndex < index)
                finding.Losses.Insert(lossIndex, loss with { LastIndex = index - 1 });
        }
    }

    /// <summary>Removes a group's state from the losses, because a later record replaced it.</summary>
    public void MarkStateReplaced(long groupId)
    {
        foreach (DamageFinding finding in _findings)
            finding.Losses.RemoveAll(loss => loss.Group == groupId && loss.State);
    }

    /// <summary>Marks all losses so far as known, because every group's counters were found after the damage.</summary>
    public void MarkLossesKnown()
    {
        foreach (DamageFinding finding in _findings)
            finding.Damage = finding.Damage with { LossIsKnown = true };
    }

    public List<WalDamage> ToList() => [.. _findings.Select(finding => finding.Damage with { Lost = [.. finding.Losses] })];

    private sealed class DamageFinding(WalDamage damage)
    {
        public WalDamage Damage { get; set; } = damage;

        public List<WalLoss> Losses { get; } = [];
    }
}
