using RaftKv.Raft;

namespace RaftKv.Node.Driver.Membership;

/// <summary>Starts the first election after a bootstrap or a restart as soon as all voters are connected, without an election timeout.</summary>
/// <remarks>
/// Only the timing differs from an ordinary election. The campaign begins with a pre-vote, which voters with a leader ignore, so a member that
/// restarts in a running cluster disturbs nothing. Voters campaign in the order of their IDs, so that the vote does not split. Tests: StartupTests.
/// </remarks>
internal sealed class StartupElectionTrigger(DriverContext context, Term startTerm)
{
    // The members' ticks are not aligned, so a single tick would not separate two campaigns.
    private const int CampaignStaggerTicks = 2;

    private bool _isDisarmed = !context.Options.CampaignsAtStartup;
    private int _allVotersConnectedTicks;

    public void Tick()
    {
        if (_isDisarmed)
            return;
        RaftStatus status = context.Core.Status;
        // A bootstrap raises the term to that of its entry. Any other new term means that an election has begun.
        bool hasElectionBegun = context.Core.Term > startTerm && context.Core.Term > status.Last.Term;
        _isDisarmed = hasElectionBegun || status.Leader != NodeId.None || _allVotersConnectedTicks >= context.Options.ElectionTicks;
        NodeId[] voters = [.. status.Configuration.Members().Where(status.Configuration.IsVoter).Order()];
        int ownVoterIndex = Array.IndexOf(voters, status.Self);
        if (_isDisarmed || ownVoterIndex < 0 || !voters.All(voter => voter == status.Self || context.Transport.PeerFormats.ContainsKey(voter)))
            return;
        if (_allVotersConnectedTicks++ % (CampaignStaggerTicks * voters.Length) == CampaignStaggerTicks * ownVoterIndex)
            context.Core.Campaign();
    }
}
