using System.Reflection;
using System.Runtime.CompilerServices;

namespace RaftKv.Tidy;

/// <summary>Checks the compiled libraries against "Return a task" in docs/internals/threading.md.</summary>
public sealed class BoundaryTests
{
    private const BindingFlags Declared =
        BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Static | BindingFlags.Instance | BindingFlags.DeclaredOnly;

    private const string Advice = "Return task.ToApplication(), or copy.WithCurrentStatus() for a stored copy. "
        + "Give an async method [AsyncMethodBuilder] with ApplicationTaskBuilder or ApplicationValueTaskBuilder.";

    // The application calls these through public interfaces.
    private static readonly string[] ExposedTypes = ["StoreLeaseService", "StoreDistributedCache", "DistributedLockAdapter", "AcquiredLockHandle"];

    private static readonly string[] Exempt =
    [
        // This is not part of ILeases.
        "StoreLeaseService.SaveDeadlinesAsync",

        // These tasks run all their continuations on the thread pool.
        "NodeHost.get_Stopped", "RaftNode.get_Recovered", "WatchSet.WaitAsync", "ReplicatedObject`1.SendCommandAsync",

        // These return a ReusableTaskSource.
        "RequestCompletionSource`1.get_Task", "RequestCompletionSource`1.get_VoidTask",
    ];

    [Theory]
    [InlineData("RaftKv.Node")]
    [InlineData("RaftKv")]
    [InlineData("RaftKv.Hosting")]
    public void No_public_method_returns_a_task_that_completes_on_a_thread_of_the_library(string assembly)
    {
        MethodInfo[] methods =
        [
            .. Assembly.Load(assembly).GetTypes().Where(type => (type.IsVisible || ExposedTypes.Contains(type.Name)) && !type.IsSpecialName)
                .SelectMany(CallableMethodsOf).Where(method => IsTask(method.ReturnType)),
        ];

        Assert.NotEmpty(methods);
        Offenders.None(methods.SelectMany(method => FindUnguardedSources(method, [])
            .Select(source => $"{NameOf(method)}: the task of {source} can complete on a member's thread. {Advice}")));
    }

    // An explicit implementation of a public interface is private, but the application can call it.
    private static IEnumerable<MethodInfo> CallableMethodsOf(Type type) => type.GetMethods(Declared).Where(method => method.IsPublic
        || (!type.IsInterface && type.GetInterfaces().Any(contract => contract.IsVisible && Implements(method, type.GetInterfaceMap(contract)))));

    private static bool Implements(MethodInfo method, InterfaceMapping map) =>
        Array.IndexOf(map.TargetMethods, method) is >= 0 and var index && map.InterfaceMethods[index].IsPublic;

    private static IEnumerable<string> FindUnguardedSources(MethodInfo method, HashSet<MethodInfo> visited)
    {
        if (!visited.Add(method) || Exempt.Contains(NameOf(method)) || method.IsDefined(typeof(AsyncMethodBuilderAttribute)))
            return [];
        if (!method.Module.Name.StartsWith("RaftKv", StringComparison.Ordinal))
            return method.Name is "FromResult" or "FromException" or "FromCanceled" or "get_CompletedTask" ? [] : [NameOf(method)];
        if (method.GetCustomAttribute<AsyncStateMachineAttribute>()?.StateMachineType is { } machine)
            return machine.GetFields(Declared).Any(field => IsLibraryAwaiter(field.FieldType)) ? [NameOf(method)] : [];
        // The implementations of a public interface are checked themselves, and so is RaftNode, which is behind every IRaftNode.
        if (method.IsAbstract)
            return method.DeclaringType is { IsVisible: true } or { Name: "IRaftNode" } ? [] : [NameOf(method)];
        MemberInfo[] used = [.. TypeUses.MembersUsedBy(method)];
        if (used.Any(member => member.Name is "ToApplication" or "WithCurrentStatus"))
            return [];
        return
        [
            .. used.OfType<FieldInfo>().Where(field => IsTask(field.FieldType)).Select(NameOf),
            .. used.OfType<MethodInfo>().Where(callee => IsTask(callee.ReturnType)).SelectMany(callee => FindUnguardedSources(callee, visited)),
        ];
    }

    private static bool IsLibraryAwaiter(Type type) =>
        type.IsAssignableTo(typeof(INotifyCompletion)) && type.Assembly != typeof(INotifyCompletion).Assembly;

    private static bool IsTask(Type type) => type.Name is "Task" or "Task`1" or "ValueTask" or "ValueTask`1";

    private static string NameOf(MemberInfo member) => $"{member.DeclaringType!.Name}.{member.Name}";
}
