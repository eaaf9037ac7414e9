using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Finds out whose some leases are, and what they are for. A lease has no owner in the store, so the members are asked.</summary>
internal static class LeaseOwners
{
    /// <summary>Leases of clients, and of members that do not respond, are missing from the result.</summary>
    public static async Task<Dictionary<long, (LeaseOwnerDto Owner, LeaseUse Use)>> FindAsync(
        KeyValueStore store, IEnumerable<long> leaseIds, CancellationToken cancellationToken)
    {
        Dictionary<long, (LeaseOwnerDto, LeaseUse)> owners = [];
        foreach (MemberFacts member in await store.Diagnostics.QueryLeaseUsesAsync([.. leaseIds.Distinct()], cancellationToken).ConfigureAwait(false))
        {
            LeaseOwnerDto owner = new(store.Diagnostics.LabelOf(new NodeId(member.Id)), member.Host, member.Process);
            foreach (LeaseUse use in member.LeaseUses ?? [])
                owners[use.Lease] = (owner, use);
        }
        return owners;
    }
}
