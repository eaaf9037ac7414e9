using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting.HttpPort;
using RaftKv.Hosting.Nodes;
using RaftKv.Hosting.Running;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Hosting;

/// <summary>Adds features to the node that <c>AddRaftNode</c> has added to an application.</summary>
public sealed class RaftNodeBuilder
{
    internal RaftNodeBuilder(IServiceCollection services) => Services = services;

    /// <summary>The application's services.</summary>
    public IServiceCollection Services { get; }

    /// <summary>
    /// Makes members communicate over the application's Kestrel port instead of a separate port. Use that port in
    /// <see cref="MemberOptionsBase.Peers"/> or <see cref="HostedNodeOptions.Members"/>. Stores can use the same port.
    /// </summary>
    /// <remarks>
    /// It requires <see cref="MemberOptionsBase.SharedSecret"/> or certificates, and has the limits of <see cref="HttpPortExtensions.UseHttpPort"/>.
    /// </remarks>
    public RaftNodeBuilder UseHttpPort()
    {
        HttpPortRegistration.Add(
            Services.AddOptions<HostedNodeOptions>(), NodeOptionsConverter.ToSharedOptions,
            static (options, connections) => options.Connections = connections, NodeRegistration.GetMember);
        return this;
    }

    /// <summary>Runs a job each time this member becomes the leader and has applied the commands of all earlier terms.</summary>
    /// <param name="job">
    /// Receives a service scope, the term, and a token that is canceled when that leadership ends or the application stops.
    /// </param>
    /// <remarks>
    /// This is not a lock. A deposed leader learns of its successor late, and its proposals are forwarded. To reject them, put the term into each
    /// command, and compare it in <c>Apply</c> with the term of the command's position.
    /// <para>
    /// A job that returns does not run again in that term. If it throws because the cluster is unavailable, or after its token was canceled, the
    /// exception is logged, and the job starts again when this member leads, after at least a second. After any other exception, the member
    /// keeps leading, logs the exception and reports itself as degraded. The job runs again after a delay that doubles from a second to a minute.
    /// </para>
    /// <para>
    /// At shutdown, the member keeps its leadership until its jobs have ended, for up to three seconds. The setting
    /// <c>RaftKv:SuspendBackgroundWork</c> suspends the job.
    /// </para>
    /// </remarks>
    public RaftNodeBuilder AddLeaderJob(Func<IServiceProvider, Term, CancellationToken, Task> job)
    {
        ArgumentNullException.ThrowIfNull(job);
        Services.AddSingleton<IHostedService>(provider => new NodeLeaderJobService(
            NodeRegistration.GetMember(provider), job, provider,
            BackgroundWorkGate.Of(provider, storeKey: null) with { Logger = new GuardedLogger<RaftNode>(provider) }));
        return this;
    }
}
