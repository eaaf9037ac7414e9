using System.Reflection;
using System.Runtime.CompilerServices;

namespace RaftKv.Hosting.Tests.Boundary;

/// <summary>Compares <see cref="PublicCalls"/> with the public API, so that a new call cannot escape <see cref="ContinuationTests"/>.</summary>
public sealed class PublicCallsTests
{
    private const BindingFlags Declared =
        BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Static | BindingFlags.Instance | BindingFlags.DeclaredOnly;

    private static readonly string[] Libraries = ["RaftKv.Storage", "RaftKv.Node", "RaftKv", "RaftKv.Hosting", "RaftKv.Client", "RaftKv.Etcd"];

    private static readonly string[] Exempt =
    [
        // The application implements these, and the library calls them.
        .. Of("IBackupTarget", "Delete", "List", "Open", "Write"), .. Of("IConnectionProvider", "Accept", "Dial"),
        "IPartitionWorker.RunAsync", "IPeerSource.FindAsync", "IQueueHandler`1.HandleAsync", "IScheduledJob.RunAsync",

        // Only a transport, a node or the host calls these.
        "ITransportReceiver.ReceiveAsync", "LeaderBackgroundService.StopAsync",

        // These are plain gRPC calls, which no thread of a member completes.
        .. Of("ClusterAdministration", "AddMember", "Disarm", "MoveLeader", "MoveMember", "PromoteMember", "RemoveMember"),
        .. Of("UserAdministration", "Add", "AddRole", "ChangePassword", "Disable", "Enable", "GrantKeys", "GrantRole", "List", "ListRoles"),
        .. Of("UserAdministration", "Remove", "RemoveRole", "RevokeKeys", "RevokeRole"),

        // These need a running host. BoundaryTests checks their compiled code.
        .. Of("HostedNode`1", "GetMachine", "GetNode", "Propose", "Read"),

        // This needs a request, and only passes on the events of ReadFeedAsync.
        "WebExtensions.StreamFeedAsync",

        // These belong to the server, which runs on the thread pool and never awaits in place.
        .. Of("EtcdApiExtensions", "ListEtcdMembers", "WaitUntilEtcdApiServes"),
    ];

    [Fact]
    public void Every_asynchronous_method_of_the_public_API_is_called_or_exempt()
    {
        MethodInfo[] api =
        [
            .. Libraries.SelectMany(static name => Assembly.Load(name).GetExportedTypes()).Where(static type => !type.IsSpecialName)
                .SelectMany(static type => type.GetMethods(Declared)).Where(static method => method.IsPublic && IsAsynchronous(method)),
        ];
        HashSet<string> called = [.. MethodsIn(typeof(PublicCalls)).SelectMany(CallsIn).SelectMany(WithTargets).Select(NameOf)];
        string[] missing = [.. api.Where(method => !IsCovered(method)).Select(NameOf)];

        Offenders.None(missing.Except(Exempt).Select(static name => $"{name}: call it in PublicCalls, or add it to Exempt with a reason")
            .Concat(Exempt.Except(missing).Select(static name => $"{name}: remove this unused entry from Exempt")));

        bool IsCovered(MethodInfo method) => called.Contains(NameOf(method))
            || InterfaceNamesOf(method).Any(called.Contains)
            || api.Any(other => called.Contains(NameOf(other)) && InterfaceNamesOf(other).Contains(NameOf(method)))
            || TargetsOf(method) is [_, ..] targets && targets.All(IsCovered);
    }

    // The public methods whose task a method only passes on. Most extension methods do that.
    private static MethodInfo[] TargetsOf(MethodInfo method)
    {
        MethodInfo[] targets = method.IsDefined(typeof(StateMachineAttribute)) || !IsOurs(method) ? [] : [.. CallsIn(method)];
        return targets.All(static target => target.IsPublic && target.DeclaringType!.IsVisible && IsOurs(target)) ? targets : [];
    }

    private static IEnumerable<MethodInfo> WithTargets(MethodInfo method) => TargetsOf(method).SelectMany(WithTargets).Append(method);

    private static IEnumerable<string> InterfaceNamesOf(MethodInfo method) =>
        method.DeclaringType!.GetInterfaces().Where(IsOurs).Select(contract => $"{contract.Name}.{method.Name}");

    private static IEnumerable<MethodInfo> MethodsIn(Type type) =>
        type.GetMethods(Declared).Concat(type.GetNestedTypes(Declared).SelectMany(MethodsIn));

    private static IEnumerable<MethodInfo> CallsIn(MethodInfo method) => TypeUses.MembersUsedBy(method).OfType<MethodInfo>().Where(IsAsynchronous);

    private static bool IsOurs(MemberInfo member) => Libraries.Contains(member.Module.Assembly.GetName().Name);

    private static bool IsAsynchronous(MethodInfo method) =>
        method.ReturnType.Name is "Task" or "Task`1" or "ValueTask" or "ValueTask`1" or "IAsyncEnumerable`1";

    private static string NameOf(MethodInfo method) => $"{method.DeclaringType!.Name}.{method.Name}";

    private static IEnumerable<string> Of(string type, params string[] verbs) => verbs.Select(verb => $"{type}.{verb}Async");
}
