namespace RaftKv.Node.Driver.Inputs;

/// <summary>A pooled list that carries proposal results from the state machine to the driver.</summary>
internal sealed class ProposalResultList : List<ProposalAnswer>
{
    private const int PooledCapacityMax = 4096;

    /// <summary>Returns the list to the pool. The caller must not use it afterwards.</summary>
    public void ReturnToPool()
    {
        Clear();
        if (Capacity <= PooledCapacityMax)
            SharedObjectPool<ProposalResultList>.Return(this);
    }
}
