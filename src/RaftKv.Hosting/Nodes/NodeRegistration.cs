using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Health;
using RaftKv.Hosting.Running;
using RaftKv.Hosting.Setup;
using RaftKv.Node;
using RaftKv.Storage.Disk;

namespace RaftKv.Hosting.Nodes;

/// <summary>Registers the options, the lifetime and the health checks of an application's node.</summary>
internal static class NodeRegistration
{
    public static void Add(IServiceCollection services, Func<IServiceProvider, IStorageDirectory, IStateMachine> createMachine)
    {
        if (services.Any(static service => service.ServiceType == typeof(NodeMember)))
        {
            throw new InvalidOperationException("AddRaftNode was called twice, but an application has one node. To change its options, call "
                + "Configure<HostedNodeOptions>. To run several state machines, use a NodeHost.");
        }
        services.AddOptions<HostedNodeOptions>().Configure<IServiceProvider>(BindOptions).ValidateOnStart();
        services.AddSingleton<IValidateOptions<HostedNodeOptions>>(provider => new HostedNodeOptionsValidator(
            provider.GetService<IHostEnvironment>(),
            services.Where(static service => service.ServiceType == typeof(KeyValueStore))
                .Select(store => provider.GetRequiredService<IOptionsMonitor<RaftKvOptions>>().Get(store.ServiceKey as string))));
        services.AddSingleton(provider => CreateMember(provider, directory => createMachine(provider, directory)));
        services.AddSingleton<IHostedService>(static provider => MemberLifetimeService.Create(
            provider, GetMember(provider), GetMember(provider).HostingOptions, new GuardedLogger<RaftNode>(provider)));
        MemberHealthChecks.Add(
            services.AddHealthChecks(), "raftnode", GetMember, static provider => new NodeReadinessHealthCheck(GetMember(provider)));
    }

    public static NodeMember GetMember(IServiceProvider provider) => provider.GetRequiredService<NodeMember>();

    private static void BindOptions(HostedNodeOptions options, IServiceProvider provider)
    {
        if (provider.GetService<IConfiguration>() is { } configuration)
            OptionsReader.Read(configuration, options);
    }

    private static NodeMember CreateMember(IServiceProvider provider, Func<IStorageDirectory, IStateMachine> createMachine)
    {
        HostedNodeOptions options = provider.GetRequiredService<IOptionsMonitor<HostedNodeOptions>>().CurrentValue;
        RaftKvOptions sharedOptions = NodeOptionsConverter.ToSharedOptions(options);
        LeaderJobCoordinator jobs = new(options.TimeProvider, new GuardedLogger<RaftNode>(provider));
        return MemberDirectorySelector.CreateMember(
            provider, sharedOptions,
            convertedOptions => new NodeMember(sharedOptions, NodeOptionsConverter.ToNodeOptions(options, convertedOptions), createMachine, jobs),
            static member => member.Completion);
    }
}
