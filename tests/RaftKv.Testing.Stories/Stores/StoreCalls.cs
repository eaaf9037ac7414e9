using System.Globalization;
using System.Text;
using RaftKv.Testing.Histories;
using RaftKv.Transactions;

namespace RaftKv.Testing.Stores;

/// <summary>Runs the calls of a history on a store, and converts the responses to the history's format.</summary>
internal static class StoreCalls
{
    /// <summary>Runs a call through the store's public API.</summary>
    /// <exception cref="RaftKvException">The store failed the call.</exception>
    public static async Task<StoreAnswer> AskAsync(KeyValueStore store, StoreCall call)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(call);
        if (call.IsTransaction)
        {
            TransactionResult txnResult = await store.TransactAsync(ToTransaction(call)).ConfigureAwait(false);
            IReadOnlyList<StoreStep> steps = txnResult.Succeeded ? call.Then : call.Else;
            return new StoreAnswer(txnResult.Revision, txnResult.Succeeded, [.. steps.Zip(txnResult.Results, FormatResult)]);
        }
        OperationResult result = call.Then[0] switch
        {
            { Kind: StoreStepKind.Put } put => await store.PutAsync(put.Key, put.Text!).ConfigureAwait(false),
            { Kind: StoreStepKind.Delete } delete => await store.DeleteAsync(delete.Key).ConfigureAwait(false),
            var readStep => await store.RangeAsync(
                ToKeyRange(readStep), new RangeOptions { Serializable = call.IsStale, Revision = call.AtRevision }).ConfigureAwait(false),
        };
        return new StoreAnswer(result.Revision, true, [FormatResult(call.Then[0], result)]);
    }

    /// <summary>Converts a watch batch to the history's format.</summary>
    public static IEnumerable<HistoryChange> Changes(Watch.WatchBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return batch.Events.Select(change =>
            new HistoryChange(change.Revision, Encoding.UTF8.GetString(change.Key.Span), change.Current?.LenientValueText));
    }

    private static KeyRange ToKeyRange(StoreStep readStep) =>
        readStep.Kind == StoreStepKind.Get ? KeyRange.Single(readStep.Key) : KeyRange.Between(readStep.Key, readStep.Text!);

    private static Transaction ToTransaction(StoreCall call) => Transactions.Transaction
        .When([.. call.Guards.Select(ToCompare)]).Then([.. call.Then.Select(ToOperation)]).Else([.. call.Else.Select(ToOperation)]);

    private static Compare ToCompare(StoreGuard guard) => guard.Value is null
        ? Compare.Version(guard.Key).Equal(0)
        : Compare.Value(guard.Key).Equal(Encoding.UTF8.GetBytes(guard.Value));

    private static Operation ToOperation(StoreStep step) => step.Kind switch
    {
        StoreStepKind.Put => Transactions.Operation.Put(step.Key, step.Text!),
        StoreStepKind.Delete => Transactions.Operation.Delete(step.Key),
        _ => Transactions.Operation.Range(ToKeyRange(step)),
    };

    private static string FormatResult(StoreStep step, OperationResult result) => (step.Kind, result) switch
    {
        (StoreStepKind.Put, PutResult) => ".",
        (StoreStepKind.Delete, DeleteResult deleteResult) => deleteResult.Deleted.ToString(CultureInfo.InvariantCulture),
        (StoreStepKind.Get, RangeResult rangeResult) =>
            StoreAnswer.Value(rangeResult.Items.Count == 0 ? null : rangeResult.Items[0].LenientValueText),
        (StoreStepKind.Range, RangeResult rangeResult) =>
            StoreAnswer.Pairs(rangeResult.Items.Where(pair => !EtcdStyleLockClient.IsExcludedFromHistory(pair.KeyText))
                .Select(pair => KeyValuePair.Create(pair.KeyText, pair.LenientValueText))),
        _ => throw new InvalidOperationException($"The step '{step}' returned an unexpected result of type {result.GetType().Name}."),
    };
}
