using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace RaftKv.Tidy;

/// <summary>Checks src/RaftKv and src/RaftKv.Node against docs/internals/threading.md. An entry in a list names a type or its method.</summary>
public sealed class AwaitTests
{
    private static readonly string[] MayUseThreadPool =
    [
        // These call the application's functions, JSON converters, event handlers or streams.
        "OptimisticTransactionRunner", "OptimisticTransaction.GetAsync", "UpdatePipeline", "WatchedRangeCache", "LeaderChangedDispatcher",
        "StoreSnapshotCopy", "JsonExtensions", "RangeLoad", "RangeFollower", "WatchReader",
        "KeyValueStore.BackupAsync", "SupervisedLoop.InvokeAsync", "PartitionRun.CallAsync", "BlockingMethodRunner",

        // These read the history for watches, which must not delay the apply thread.
        "RevisionSignal", "ChangeFeed", "WatchHub", "WatchSet",

        // These pass on the batches of a watch and the snapshots of a view, which arrive on the thread pool.
        "LeaderLossMonitor.GuardAsync", "LeaderLossMonitor.ExplainCancellationAsync",

        // These read for a feed, whose consumer runs next.
        "FeedReader", "FeedPageReader", "FeedMemoryBudget", "SnapshotChangeTracker",

        // These call a cloud SDK, which needs the thread pool anyway.
        "BucketRequest", "BucketTarget", "RangeRequestStream",

        // These call the application's streams, or HTTP.
        "ConnectionProviderAdapter", "CustomConnectionStream", "HttpTunnel", "HttpTunnelDialer", "MachineBackupReader",

        // Nothing waits for these. They run the holder's callbacks, or only observe a failure.
        "WaitQueueEntry.CancelHolderToken", "SocketDialer.StartDnsLookup",

        // These hand work to the thread pool for all other code.
        "ReusableTaskSource", "ThreadScheduler", "WorkerPool",
    ];

    private static readonly string[] MayCancelDelay =
    [
        // This continues on the thread pool anyway.
        "OptimisticTransactionRunner",

        // This releases a long timer for which nothing waits any more.
        "ErasureConditionWaiter",

        // Only a caller that gives up during one of these rare polls waits for the thread pool.
        "IRaftNode.WaitForStatusAsync", "StoreReader",
    ];

    private static readonly string[] MayKeepCallerContext =
    [
        // These send no request.
        "Elections.LogLeadershipAsync", "LockTelemetry.RecordEndAsync", "QueueConsumer.NotifyWhenReleasedAsync", "WaiterRouter.PassTurnAsync",
        "LeaseRenewalBatcher.CompleteAsync", "WatchSet.WakeAfterRetryDelayAsync",

        // These work for a caller that is still waiting.
        "UpdatePipeline.RunBatchAsync", "UpdatePipeline.RecomputeFromStoredValueAsync", "WaiterRouter.FindFirstRouteAsync",
        "ObjectCommandSender.EnqueueWhenAdmittedAsync",

        // These write their first batch for the caller, and then leave its context.
        "Counters.WritePendingBatchesAsync", "ObjectCommandSender.RunSendLoopAsync",

        // Other background work starts these.
        "BufferedQueueWatcher.RunAsync", "ObjectSnapshotManager.StoreSnapshotAsync", "PartitionSession.RunPartitionAsync",
        "SupervisedLoop.InvokeAsync",
    ];

    // A thread of the library has no caller. The others restore the context in a scope, or pass the rule on to their callers.
    private static readonly string[] MayChangeContextSynchronously =
    [
        "TimerThreadTimeProvider.Fire", "WorkerPool.Run", "ReplicatedObject.SerializeAndCopy", "RebuildableObjectState.Apply",
        "StoreContext.EnterSharingScope",
    ];

    // These implement the boundary, or convert the value tasks of the application's streams.
    private static readonly string[] MayUseAsTask =
        ["ApplicationBoundary", "AsTaskContinuationDetector", "CustomConnectionStream", "MachineBackupReader"];

    private static readonly string[] MayBlock =
    [
        // These implement synchronous interfaces: reads of backup files, requests on an operator's connection, and IDisposable.
        "RangeRequestStream", "BackupReadAttempt", "OperatorRequestHandler", "OperatorWatchSender", "BackupScheduler.Dispose",
    ];

    private static readonly MemberAccessExpressionSyntax[] StoreAccesses = AccessesUnder("src/RaftKv/");
    private static readonly MemberAccessExpressionSyntax[] Accesses = [.. StoreAccesses, .. AccessesUnder("src/RaftKv.Node/")];

    // CA2007 finds most of these too, but it advises ConfigureAwait, which is usually wrong here. Only the compiled code shows what is awaited.
    [Theory]
    [InlineData("RaftKv")]
    [InlineData("RaftKv.Node")]
    public void No_task_is_awaited_without_choosing_where_to_continue(string assembly) =>
        Offenders.None(Assembly.Load(assembly).GetTypes().Where(HasPlainAwait).Select(machine =>
            $"{machine.FullName}: a plain await returns to the caller's context, so write await task.InPlace(), "
            + "or ConfigureAwait(false) before application code or slow work"));

    [Fact]
    public void Async_iterators_never_continue_on_the_completing_thread() =>
        Offenders.None(Accesses.Where(access => access.Name.Identifier.Text == "InPlace" && IsInIterator(access))
            .Select(access => $"{Locate(access)}: use ConfigureAwait(false), because the caller's loop body runs next"));

    [Fact]
    public void Only_async_iterators_and_listed_code_continue_on_the_thread_pool() => RequireListed(
        Accesses.Where(UsesThreadPool),
        "this needs the thread pool, so await with InPlace() (\"Wait for a task\" in docs/internals/threading.md has the other forms)",
        MayUseThreadPool);

    [Fact]
    public void Only_listed_code_blocks_on_a_task() => RequireListed(StoreAccesses.Where(IsBlocking), "await with InPlace()", MayBlock);

    [Fact]
    public void The_library_converts_its_own_value_tasks_without_a_thread_switch() =>
        RequireListed(Named("AsTask"), "use AsTaskInPlace()", MayUseAsTask);

    [Fact]
    public void Only_listed_code_cancels_a_delay() =>
        RequireListed(Named("DelayCanceledOnPool"), "use InPlaceTask.Delay(duration, clock).OrCanceled(token)", MayCancelDelay);

    [Fact]
    public void Only_the_jobs_of_the_runtime_resume_on_a_captured_context() => Forbid(
        Accesses.Where(access => CapturesContext(access) && EnclosingNames(access)[0] is not ("InPlaceAwait" or "ExecutorAwait"))
            .Concat(Named("OnExecutor", "OnExecutorIgnoringFailure").Intersect(StoreAccesses)),
        "use OnExecutor() in a job of Executor.RunAsync, ConfigureAwait(false) in an async iterator, and InPlace() elsewhere");

    [Fact]
    public void The_first_of_several_tasks_is_not_compared_by_reference() => Forbid(
        Named("WhenAny").Where(access => access.Ancestors().Any(IsEqualityCheck)),
        "use endedTask.Is(task), because the task may be the application's copy");

    [Fact]
    public void No_task_is_unwrapped_only_for_the_side_effect() =>
        Forbid(Named("ToLibrary").Where(access => IsDiscarded(access.Parent!)), "use MarkFailureAsObserved()");

    [Fact]
    public void Threads_are_marked_only_through_the_scheduler() => Forbid(
        Named("SetSynchronizationContext", "SendAwaitersToThreadPool")
            .Concat<SyntaxNode>(NodesUnder<BaseObjectCreationExpressionSyntax>("src/RaftKv/", "src/RaftKv.Node/").Where(CreatesMark))
            .Where(node => !node.SyntaxTree.FilePath.StartsWith("src/RaftKv.Node/Threads/", StringComparison.Ordinal)),
        "write using (clock.MarkAsLibraryThread()), from the namespace RaftKv.Node.Threads");

    [Fact]
    public void Background_work_leaves_the_trace_of_the_caller_that_starts_it() => RequireListed(
        BackgroundWorkInCallerContext(NodesUnder<InvocationExpressionSyntax>("src/RaftKv/")),
        "nothing awaits this method, so begin it with TraceSuppressor.Suppress()", MayKeepCallerContext);

    [Fact]
    public void Only_async_methods_leave_the_context_of_their_caller() => RequireListed(
        AccessesUnder("src/").Where(access => ChangesContext(access) && !IsAsync(FunctionOf(access))),
        "this also changes the caller's context, so move it into an async method", MayChangeContextSynchronously);

    [Theory]
    [InlineData("task.GetAwaiter().GetResult()", true)]
    [InlineData("task.Wait(token)", true)]
    [InlineData("task.Result", true)]
    [InlineData("Task.WaitAny(tasks)", true)]
    [InlineData("scheduler.BlockUntilCompleted(task)", true)]
    [InlineData("task.IsCompletedSuccessfully ? task.Result : 0", false)]
    [InlineData("await _jobRunner.Wait(task)", false)]
    public void The_check_recognizes_blocking_waits(string expression, bool isBlocking) =>
        Assert.Equal(isBlocking, AccessesIn(CSharpSyntaxTree.ParseText($"_ = {expression};")).Any(IsBlocking));

    [Theory]
    [InlineData("_ = Work()", "await Send()", true)]
    [InlineData("this.Work()", "await Send()", true)]
    [InlineData("_ = Work().WhenEnded()", "await Send()", true)]
    [InlineData("_ = Work()", "await Send(); TraceSuppressor.Suppress()", true)]
    [InlineData("_ = Work()", "TraceSuppressor.Suppress(); await Send()", false)]
    [InlineData("await Work()", "await Send()", false)]
    public void The_check_recognizes_background_work(string call, string body, bool isReported)
    {
        SyntaxTree tree = CSharpSyntaxTree.ParseText($"class C {{ async Task Start() {{ {call}; }} async Task Work() {{ {body}; }} }}");

        Assert.Equal(isReported, BackgroundWorkInCallerContext(tree.GetRoot().DescendantNodes().OfType<InvocationExpressionSyntax>()).Any());
    }

    private static void Forbid(IEnumerable<SyntaxNode> uses, string advice) => Offenders.None(uses.Select(use => $"{Locate(use)}: {advice}"));

    private static void RequireListed(
        IEnumerable<SyntaxNode> restricted, string advice, string[] allowed, [CallerArgumentExpression(nameof(allowed))] string list = "")
    {
        SyntaxNode[] uses = [.. restricted];
        Offenders.None(uses.Where(use => !EnclosingNames(use).Any(allowed.Contains))
            .Select(use => $"{Locate(use)}: {advice}, or add {EnclosingNames(use)[1]} to {list} with a reason")
            .Concat(allowed.Except(uses.SelectMany(EnclosingNames)).Select(name => $"{name}: remove or rename this unused entry in {list}")));
    }

    private static bool HasPlainAwait(Type type) => type.IsAssignableTo(typeof(IAsyncStateMachine))
        && type.GetFields(BindingFlags.Instance | BindingFlags.NonPublic)
            .Any(field => field.FieldType.Name is "TaskAwaiter" or "TaskAwaiter`1" or "ValueTaskAwaiter" or "ValueTaskAwaiter`1" or "YieldAwaiter");

    private static bool UsesThreadPool(MemberAccessExpressionSyntax access) => access.Name.Identifier.Text switch
    {
        "ConfigureAwait" => !CapturesContext(access) && !IsInIterator(access),
        "Run" => access.Expression.ToString() == "Task",
        "ContinueWith" => !access.Parent!.DescendantTokens().Any(token => token.Text == "ExecuteSynchronously"),
        "CancelAsync" => access.Parent is InvocationExpressionSyntax { ArgumentList.Arguments.Count: 0 },
        string name => name is "StartNew" or "QueueUserWorkItem" or "UnsafeQueueUserWorkItem",
    };

    private static bool CapturesContext(MemberAccessExpressionSyntax access) =>
        access is { Name.Identifier.Text: "ConfigureAwait", Parent: InvocationExpressionSyntax call }
        && call.ArgumentList.DescendantTokens().Any(token => token.Text is "true" or "ContinueOnCapturedContext");

    private static bool ChangesContext(MemberAccessExpressionSyntax access) => access.Expression is IdentifierNameSyntax && access.ToString()
        is "TraceSuppressor.Suppress" or "TraceSuppressor.UseOwnParent" or "AmbientContext.Clear" or "StoreContext.EnterSharingScope";

    private static bool CreatesMark(BaseObjectCreationExpressionSyntax creation) =>
        ((creation as ObjectCreationExpressionSyntax)?.Type ?? (creation.Parent?.Parent?.Parent as VariableDeclarationSyntax)?.Type)
            ?.GetLastToken().Text == "SynchronizationContextScope";

    private static bool IsDiscarded(SyntaxNode call) =>
        call.Parent is ExpressionStatementSyntax or AssignmentExpressionSyntax { Left: IdentifierNameSyntax { Identifier.Text: "_" } };

    private static bool IsEqualityCheck(SyntaxNode node) => node is BinaryExpressionSyntax { OperatorToken.Text: "==" or "!=" }
        || (node as InvocationExpressionSyntax)?.Expression.GetLastToken().Text is "Equals" or "ReferenceEquals";

    private static IEnumerable<SyntaxNode> BackgroundWorkInCallerContext(IEnumerable<InvocationExpressionSyntax> calls) =>
        calls.Where(IsDiscarded).SelectMany(FunctionsCalledBy).Where(function => IsAsync(function)
            && !function.DescendantNodes().TakeWhile(node => node is not AwaitExpressionSyntax).OfType<MemberAccessExpressionSyntax>()
                .Any(ChangesContext));

    // Without a compilation, only the functions of the same type can be found.
    private static IEnumerable<SyntaxNode> FunctionsCalledBy(InvocationExpressionSyntax call) => call.Expression switch
    {
        SimpleNameSyntax name => FunctionsNamed(name),
        MemberAccessExpressionSyntax { Expression: ThisExpressionSyntax } access => FunctionsNamed(access.Name),
        MemberAccessExpressionSyntax { Expression: InvocationExpressionSyntax inner } => FunctionsCalledBy(inner),
        _ => [],
    };

    private static IEnumerable<SyntaxNode> FunctionsNamed(SimpleNameSyntax name) =>
        name.FirstAncestorOrSelf<TypeDeclarationSyntax>()!.DescendantNodes().Where(node =>
            ((node as MethodDeclarationSyntax)?.Identifier ?? (node as LocalFunctionStatementSyntax)?.Identifier)?.Text == name.Identifier.Text);

    private static bool IsAsync(SyntaxNode? function) => function?.ChildTokens().Any(token => token.IsKind(SyntaxKind.AsyncKeyword)) == true;

    private static bool IsBlocking(MemberAccessExpressionSyntax access) => access.Name.Identifier.Text switch
    {
        "GetResult" or "WaitAll" or "WaitAny" or "BlockUntilCompleted" => access.Parent is InvocationExpressionSyntax,
        "Wait" => access.Parent is InvocationExpressionSyntax { Parent: not AwaitExpressionSyntax }
            && access.Expression.ToString() is not ("Monitor" or "_jobRunner"),
        "Result" => access.Parent is not InvocationExpressionSyntax
            && access.FirstAncestorOrSelf<ConditionalExpressionSyntax>()?.Condition.ToString() != $"{access.Expression}.IsCompletedSuccessfully",
        _ => false,
    };

    private static bool IsInIterator(SyntaxNode node) =>
        FunctionOf(node) is { } function && function.DescendantNodes().OfType<YieldStatementSyntax>().Any(inner => FunctionOf(inner) == function);

    private static SyntaxNode? FunctionOf(SyntaxNode node) =>
        node.Ancestors().FirstOrDefault(outer => outer is MethodDeclarationSyntax or LocalFunctionStatementSyntax or LambdaExpressionSyntax);

    private static string[] EnclosingNames(SyntaxNode node)
    {
        string type = node.Ancestors().OfType<TypeDeclarationSyntax>().Last().Identifier.Text;
        return [type, $"{type}.{node.FirstAncestorOrSelf<MethodDeclarationSyntax>()?.Identifier.Text}"];
    }

    private static string Locate(SyntaxNode node) => $"{node.SyntaxTree.FilePath}:{node.GetLocation().GetLineSpan().EndLinePosition.Line + 1}";

    private static IEnumerable<MemberAccessExpressionSyntax> Named(params string[] names) =>
        Accesses.Where(access => names.Contains(access.Name.Identifier.Text));

    private static MemberAccessExpressionSyntax[] AccessesUnder(string folder) => [.. NodesUnder<MemberAccessExpressionSyntax>(folder)];

    private static IEnumerable<T> NodesUnder<T>(params string[] folders) => folders.SelectMany(folder => Repository.Files(folder, ".cs"))
        .SelectMany(file => Repository.Parse(file).GetRoot().DescendantNodes().OfType<T>());

    private static IEnumerable<MemberAccessExpressionSyntax> AccessesIn(SyntaxTree tree) =>
        tree.GetRoot().DescendantNodes().OfType<MemberAccessExpressionSyntax>();
}
