namespace RaftKv.Hosting.Tests.Spellings;

/// <summary>One setting, as one reader takes it.</summary>
/// <param name="Reader">Who reads it.</param>
/// <param name="Name">Its name, which a message must contain.</param>
/// <param name="Kind">Which spellings apply.</param>
/// <param name="Sources">Where it can be written.</param>
/// <param name="Read">Reads a text from a source. Returns the value, and all messages about the settings.</param>
internal sealed record Setting(
    string Reader, string Name, Kind Kind, string[] Sources, Func<string, string, (object? Value, string Messages)> Read);
