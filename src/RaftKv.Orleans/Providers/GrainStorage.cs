using Orleans;
using Orleans.Runtime;
using Orleans.Serialization.Serializers;
using Orleans.Storage;
using RaftKv.Transactions;

namespace RaftKv.Orleans.Providers;

/// <summary>
/// Grain state, one key for each state of a grain. Every write is conditional on the ETag, so a write whose outcome was unknown cannot
/// overwrite a later one.
/// </summary>
internal sealed class GrainStorage(OrleansStoreAdapter store, IGrainStorageSerializer serializer, IActivatorProvider activators) : IGrainStorage
{
    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        if (await store.GetAsync(KeyOf(stateName, grainId)).ConfigureAwait(false) is not { } storedState)
        {
            ResetState(grainState);
            return;
        }
        grainState.State = serializer.Deserialize<T>(storedState.Value);
        (grainState.ETag, grainState.RecordExists) = (OrleansStoreAdapter.ETagOf(storedState.ModRevision), true);
    }

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        string key = KeyOf(stateName, grainId);
        ReadOnlyMemory<byte> value = serializer.Serialize(grainState.State).ToMemory();
        long revision = await WriteIfETagMatchesAsync(key, grainState.ETag, Operation.Put(key, value, options: null)).ConfigureAwait(false);
        (grainState.ETag, grainState.RecordExists) = (OrleansStoreAdapter.ETagOf(revision), true);
    }

    public async Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        string key = KeyOf(stateName, grainId);
        await WriteIfETagMatchesAsync(key, grainState.ETag, Operation.Delete(key)).ConfigureAwait(false);
        ResetState(grainState);
    }

    private string KeyOf(string stateName, GrainId grainId) =>
        $"{store.RootPrefix}state/{KeyPartEncoder.Escape(grainId)}/{KeyPartEncoder.Escape(stateName)}";

    private void ResetState<T>(IGrainState<T> state) =>
        (state.State, state.ETag, state.RecordExists) = (activators.GetActivator<T>().Create(), null, false);

    private async Task<long> WriteIfETagMatchesAsync(string key, string? etag, Operation writeOperation)
    {
        Transaction transaction = Transaction.When(OrleansStoreAdapter.ETagMatchCondition(key, etag)).Then(writeOperation)
            .Else(Operation.Range(KeyRange.Single(key), new RangeOptions { KeysOnly = true }));
        TransactionResult result = await store.WriteAsync(transaction, $"the grain state {key}").ConfigureAwait(false);
        if (result.Succeeded)
            return result.Revision;
        string? storedETag = result.Results is [RangeResult { Items: [KeyValue storedState] }]
            ? OrleansStoreAdapter.ETagOf(storedState.ModRevision)
            : null;
        throw new InconsistentStateException($"The grain state {key} has changed since it was read.", storedETag, etag);
    }
}
