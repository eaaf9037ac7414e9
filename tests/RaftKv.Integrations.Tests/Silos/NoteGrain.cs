namespace RaftKv.Integrations.Tests.Silos;

public interface INoteGrain : IGrainWithStringKey
{
    Task<string?> ReadAsync();

    /// <summary>Changes the note in memory. It is saved when the grain is deactivated.</summary>
    Task EditAsync(string text);

    Task SaveAsync();
}

public sealed class NoteGrain([PersistentState("note")] IPersistentState<List<string>> note) : Grain, INoteGrain
{
    public Task<string?> ReadAsync() => Task.FromResult(note.State.SingleOrDefault());

    public Task EditAsync(string text) => Task.FromResult(note.State = [text]);

    public Task SaveAsync() => note.WriteStateAsync();

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) => SaveAsync();
}
