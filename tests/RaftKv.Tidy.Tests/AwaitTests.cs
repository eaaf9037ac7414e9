using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace RaftKv.Tidy;

/// <summary>Checks src/RaftKv against "Wait for a task" in CONTRIBUTING.md. Each entry in the lists names a type or one of its methods.</summary>
public sealed class AwaitTests
{
    private static readonly string[] MayUseThreadPool =
    [
        // These call the application's functions, JSON converters, event handlers or streams.
        "OptimisticTransactionRunner", "OptimisticTransaction.GetAsync", "UpdatePipeline", "WatchedRangeCache", "LeaderChangedDispatcher",
        "StoreSnapshotCopy", "JsonExtensions",
        "KeyValueStore.BackupAsync",

        // These read the history for watches, which must not delay the apply thread.
        "RevisionSignal", "ChangeFeed", "WatchHub", "WatchSet",

        // These call a cloud SDK, which needs the thread pool anyway.
        "BucketRequest", "BucketTarget", "RangeRequestStream",
    ];

    private static readonly string[] MayBlock =
    [
        // These implement synchronous interfaces: reads of backup files, requests on an operator's connection, and IDisposable.
        "RangeRequestStream", "BackupReadAttempt", "OperatorRequestHandler", "BackupScheduler.Dispose",
    ];

    private static readonly MemberAccessExpressionSyntax[] Accesses =
    [
        .. Repository.Files("src/RaftKv/", ".cs").SelectMany(file => AccessesIn(Repository.Parse(file))),
    ];

    [Fact]
    public void Async_iterators_never_continue_on_the_completing_thread() =>
        Offenders.None(Accesses.Where(access => access.Name.Identifier.Text == "InPlace" && IsInIterator(access))
            .Select(access => $"{Locate(access)}: use ConfigureAwait(false), because the caller's loop body runs next"));

    [Long]
    [Fact]
    public void Only_async_iterators_and_listed_code_continue_on_the_thread_pool() =>
        RequireListed(access => access.Name.Identifier.Text == "ConfigureAwait" && !IsInIterator(access), MayUseThreadPool);

    [Fact]
    public void Only_listed_code_blocks_on_a_task() => RequireListed(IsBlocking, MayBlock);

    [Fact]
    public void The_library_converts_its_own_value_tasks_without_a_thread_switch() =>
        Offenders.None(Accesses.Where(access => access.Name.Identifier.Text == "AsTask").Select(access => $"{Locate(access)}: use AsTaskInPlace()"));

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

    private static void RequireListed(Func<MemberAccessExpressionSyntax, bool> isRestricted, string[] allowed)
    {
        MemberAccessExpressionSyntax[] uses = [.. Accesses.Where(isRestricted)];
        Offenders.None(uses.Where(use => !EnclosingNames(use).Any(allowed.Contains))
            .Select(use => $"{Locate(use)}: await with InPlace() instead of {use.Name}; see CONTRIBUTING.md")
            .Concat(allowed.Except(uses.SelectMany(EnclosingNames)).Select(name => $"{name}: remove or rename this unused entry in the list")));
    }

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

    private static IEnumerable<MemberAccessExpressionSyntax> AccessesIn(SyntaxTree tree) =>
        tree.GetRoot().DescendantNodes().OfType<MemberAccessExpressionSyntax>();
}
