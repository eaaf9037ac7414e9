namespace RaftKv.Node.Driver;

/// <summary>A driver's internal settings for automatic membership.</summary>
internal sealed class DriverAutopilotOptions
{
    /// <summary>Whether the member may start a <see cref="StartupElectionTrigger"/>. The core must use pre-vote.</summary>
    public bool CampaignsAtStartup { get; init; }

    /// <summary>The number at the end of the host name, as in the pods of a StatefulSet, or null. Low ordinals are preferred as voters.</summary>
    public int? PodOrdinal { get; init; }
}
