namespace RaftKv.Node.Driver;

/// <summary>A pooled list that carries proposal results from the state machine to the driver.</summary>
internal sealed class ResultList : List<ProposalAnswer>
{
    private const int KeptMax = 4096;

    /// <summary>Returns the list to the pool. The caller must not use it afterwards.</summary>
    public void Release()
    {
        Clear();
        if (Capacity <= KeptMax)
            SharedPool<ResultList>.GiveBack(this);
    }
}
