namespace RaftKv.Coordination;

/// <summary>Finds the replicas that renew their leases, but leave their free partitions unclaimed. It is not thread-safe.</summary>
/// <remarks>A member with a hanging disk behaves so. Without this, its partitions would have no owner for as long as it lags.</remarks>
internal sealed class UnresponsiveReplicaDetector(TimeProvider clock, TimeSpan patience)
{
    // For each registration with free partitions: since when it has owned the same number.
    private Dictionary<long, (int Owned, long Since)> _waitsByRegistration = [];

    /// <summary>Returns those that have claimed nothing for too long, and starts their time again.</summary>
    public List<PartitionAllotment> Find(PartitionTable table, IEnumerable<PartitionAllotment> allotments)
    {
        long now = clock.GetTimestamp();
        List<PartitionAllotment> unresponsive = [];
        Dictionary<long, (int Owned, long Since)> waits = [];
        foreach (PartitionAllotment allotment in allotments.Where(static allotment => allotment.Free.Count > 0))
        {
            KeyValue registration = allotment.Replica.Registration;
            int owned = table.CountOwnedBy(registration.Lease);
            if (!_waitsByRegistration.TryGetValue(registration.CreateRevision, out (int Owned, long Since) wait) || wait.Owned != owned)
                wait = (owned, now);
            if (clock.GetElapsedTime(wait.Since, now) >= patience)
                unresponsive.Add(allotment);
            else
                waits[registration.CreateRevision] = wait;
        }
        _waitsByRegistration = waits;
        return unresponsive;
    }
}
