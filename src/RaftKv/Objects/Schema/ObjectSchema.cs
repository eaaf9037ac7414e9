using System.IO.Compression;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftKv.Objects;

/// <summary>
/// Describes the state and the commands of one build. An object's stored schema is the union of the schemas of all builds that have run it.
/// </summary>
internal sealed class ObjectSchema
{
    /// <summary>The name of the state's class, for messages.</summary>
    public string Name { get; set; } = "";

    public Shape State { get; set; } = new();

    /// <summary>The commands, as <see cref="Shape.Members"/>.</summary>
    public Shape Commands { get; set; } = new();

    /// <summary>In the stored schema, the number of builds that have extended it.</summary>
    public int Generation { get; set; }

    /// <exception cref="InvalidDataException">The bytes are not a schema.</exception>
    public static ObjectSchema Read(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            using DeflateStream json = new(new MemoryStream(bytes.ToArray()), CompressionMode.Decompress);
            return (JsonSerializer.Deserialize(json, SchemaJson.Default.ObjectSchema)
                ?? throw new JsonException("The schema is the JSON value null.")).Link();
        }
        catch (JsonException malformed)
        {
            throw new InvalidDataException($"A stored schema is malformed: {malformed.Message}");
        }
    }

    public byte[] Write()
    {
        using MemoryStream bytes = new();
        using (DeflateStream json = new(bytes, CompressionLevel.Optimal, leaveOpen: true))
            JsonSerializer.Serialize(json, this, SchemaJson.Default.ObjectSchema);
        return bytes.ToArray();
    }

    public ObjectSchema Link()
    {
        State.Link([]);
        Commands.Link([]);
        return this;
    }

    /// <summary>Returns the path of a stored property of this schema's state that the other schema lacks, or null if there is none.</summary>
    public string? FindMemberUnknownTo(ObjectSchema other) => State.Pair(other.State, Name)
        .Where(static pair => pair.Other is null && !pair.Own.IsComputed).Select(static pair => pair.Path).FirstOrDefault();

    /// <summary>Rejects a build that would read stored enum values as other members.</summary>
    /// <exception cref="InvalidDataException">An enum member's number differs from that in the stored schema.</exception>
    public void RequireSameNumbers(ObjectSchema stored)
    {
        foreach ((string path, Shape own, Shape? other) in State.Pair(stored.State, Name).Concat(Commands.Pair(stored.Commands, "")))
        {
            string[] moved =
            [
                .. from name in own.Names ?? []
                   let before = other?.Names?.GetValueOrDefault(name.Key)
                   where before is [not '"', ..] && name.Value is [not '"', ..] && before != name.Value
                   select $"{name.Key} = {before}",
            ];
            if (moved.Length > 0)
            {
                throw new InvalidDataException($"The enum of {path.TrimStart('.')} is numbered differently in this build, so stored values would "
                    + $"change their meaning. Restore the stored numbers ({string.Join(", ", moved)}) and give new members unused numbers.");
            }
        }
    }

    /// <summary>Returns the stored schema extended by this one; null if it already covers this one.</summary>
    public ObjectSchema? Extend(ObjectSchema? stored)
    {
        ObjectSchema union = stored is null ? new ObjectSchema { Name = Name } : Read(stored.Write());
        union.Generation++;
        // Uses | rather than ||, because both calls must run.
        return Add(State, union.State, union.Generation) | Add(Commands, union.Commands, union.Generation) ? union.Link() : null;
    }

    private static bool Add(Shape own, Shape union, int generation)
    {
        bool isNew = union.Since == 0;
        bool hasChanged = isNew || (union.Omitted is null && own.Omitted is not null) || (union.IsComputed && !own.IsComputed);
        if (isNew)
            (union.Since, union.Up, union.Initial, union.IsComputed) = (generation, own.Up, own.Initial, own.IsComputed);
        union.Omitted ??= own.Omitted;
        union.IsComputed &= own.IsComputed;
        if (union.Up > 0)
            return hasChanged;
        foreach ((string name, string json) in own.Names ?? [])
            hasChanged |= (union.Names ??= []).TryAdd(name, json);
        foreach ((string name, Shape member) in own.Members ?? [])
            hasChanged |= Add(member, Entry(union.Members ??= [], name), generation);
        foreach ((string name, Shape derived) in own.Derived ?? [])
            hasChanged |= Add(derived, Entry(union.Derived ??= [], name), generation);
        return (own.Items is not null && Add(own.Items, union.Items ??= new Shape(), generation)) || hasChanged;
    }

    private static Shape Entry(Dictionary<string, Shape> shapes, string name) => shapes.GetValueOrDefault(name) ?? (shapes[name] = new Shape());
}

[JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault, MaxDepth = 256)]
[JsonSerializable(typeof(ObjectSchema))]
internal sealed partial class SchemaJson : JsonSerializerContext;
