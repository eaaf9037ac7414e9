using System.Globalization;
using System.Net;
using Microsoft.Extensions.Configuration;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv;

/// <summary>Reads the options that the configuration binder would skip or misread, and keeps a message for each invalid value.</summary>
internal sealed class ConfiguredOptions
{
    /// <summary>Hides an option from the binder, so that only its section property reads it.</summary>
    public const string NoKey = "(read from its section)";

    private readonly SortedDictionary<string, string> _mistakes = new(StringComparer.Ordinal);

    public IEnumerable<string> Mistakes => _mistakes.Values;

    public NodeId NodeId(IConfigurationSection? section, NodeId otherwise)
    {
        if (Text(section, "a member ID") is not { } text)
            return otherwise;
        return TryNumber(text, out NodeId id) ? id : Refuse(section!, text, "a member ID, such as 1", otherwise);
    }

    /// <summary>Reads a local listen address, which must be an IP address and not a host name.</summary>
    public IPEndPoint? Listen(IConfigurationSection? section, IPEndPoint? otherwise)
    {
        const string Wanted = "an IP address with a port, such as 127.0.0.1:7001";
        if (Text(section, Wanted) is not { } text)
            return otherwise;
        return AddressText.Parse(text) as IPEndPoint ?? Refuse(section!, text, Wanted, otherwise);
    }

    public EndPoint? Address(IConfigurationSection? section, EndPoint? otherwise)
    {
        if (Text(section, AddressText.Wanted) is not { } text)
            return otherwise;
        return AddressText.Parse(text) ?? Refuse(section!, text, AddressText.Wanted, otherwise);
    }

    public TimeSpan Duration(IConfigurationSection? section, TimeSpan otherwise) =>
        Value(section, DurationText.Parse, DurationText.Wanted) ?? otherwise;

    /// <summary>Returns null if the value is absent or invalid.</summary>
    public T? Value<T>(IConfigurationSection? section, Func<string, T?> parse, string wanted)
        where T : struct => Text(section, wanted) is { } text ? parse(text) ?? Refuse<T?>(section!, text, wanted, null) : null;

    /// <summary>Reads the members from a section that maps IDs to addresses, or from a single string.</summary>
    public IReadOnlyDictionary<NodeId, EndPoint> Members(IConfigurationSection? section, IReadOnlyDictionary<NodeId, EndPoint> otherwise)
    {
        const string Wanted = "each member's ID and address, such as 1=127.0.0.1:7001,2=127.0.0.1:7002, or a section with the IDs as keys";
        if (section is null)
            return otherwise;
        if (!string.IsNullOrEmpty(section.Value))
            return List(section, withKeys: true) is { } text ? Together(section, text, Wanted, otherwise) : otherwise;
        Dictionary<NodeId, EndPoint> members = new(otherwise);
        foreach (IConfigurationSection member in section.GetChildren())
        {
            if (!TryNumber(member.Key, out NodeId id))
                Refuse(member, member.Key, "a member ID as its key", id);
            else if (Address(member, null) is { } address)
                members[id] = address;
            else
                _mistakes.TryAdd(member.Path, $"{member.Path} is empty, but must be the address of member {id}.");
        }
        return members;
    }

    private IReadOnlyDictionary<NodeId, EndPoint> Together(
        IConfigurationSection section, string text, string wanted, IReadOnlyDictionary<NodeId, EndPoint> otherwise)
    {
        try
        {
            return MemberEndPoint.ParseMembers(text);
        }
        catch (FormatException)
        {
            return Refuse(section, text, wanted, otherwise);
        }
    }

    /// <inheritdoc cref="ConfiguredList.Read"/>
    public string? List(IConfigurationSection? section, bool withKeys = false)
    {
        if (section is null)
            return null;
        string? text = ConfiguredList.Read(section, root: null, withKeys, out string? mistake);
        if (mistake is not null)
            _mistakes[section.Path] = mistake;
        return text;
    }

    /// <summary>Records a mistake if a configuration sets an option that can be set only in code.</summary>
    public void Refuse(IConfigurationSection? section)
    {
        if (section.Exists())
            _mistakes[section!.Path] = $"{section.Path} cannot be set by configuration. It is an object, so set it in code.";
    }

    private static bool TryNumber(string text, out NodeId id)
    {
        bool isNumber = long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long number) && number > 0;
        id = new NodeId(number);
        return isNumber;
    }

    // An empty value counts as unset, as is usual for environment variables.
    private string? Text(IConfigurationSection? section, string wanted)
    {
        if (section?.GetChildren().Any() == true)
            _mistakes[section.Path] = $"{section.Path} is a section, but must be {wanted}.";
        return string.IsNullOrEmpty(section?.Value) ? null : section.Value;
    }

    private T Refuse<T>(IConfigurationSection section, string text, string wanted, T otherwise)
    {
        _mistakes[section.Path] = $"{section.Path} is '{SecretText.Show(text)}', but must be {wanted}.";
        return otherwise;
    }
}
